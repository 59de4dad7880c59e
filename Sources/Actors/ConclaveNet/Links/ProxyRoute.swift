/// The line with which a link asks a proxy to connect it to a peer: `LINK 1 2 127.0.0.1:7102`.
///
/// The proxy sends no answer. All later bytes are for the peer, so the proxy need not understand them.
package struct ProxyRoute: Equatable, Sendable {
    /// Includes the line end.
    package static let longestLineBytes = 128

    /// The id of the server that connects.
    package var from: UInt64
    /// The id of its peer.
    package var to: UInt64
    /// Where the peer listens.
    package var address: SocketAddress

    package init(from: UInt64, to: UInt64, address: SocketAddress) {
        self.from = from
        self.to = to
        self.address = address
    }

    /// Parses a line without its newline. Accepts only loopback addresses, so that a proxy reaches no other machine.
    package init?(line: some Collection<UInt8>) {
        let words = String(decoding: line, as: UTF8.self).split(separator: " ")
        guard words.count == 4, words[0] == "LINK", let from = UInt64(words[1]), let to = UInt64(words[2]),
            let address = try? SocketAddress(String(words[3]), loopbackOnly: true)
        else { return nil }
        self.init(from: from, to: to, address: address)
    }

    package var line: [UInt8] { Array("LINK \(from) \(to) \(address)\n".utf8) }
}
