/// A host and a port. The host is an IPv4 address, an IPv6 address or a name.
///
/// ```swift
/// let port = try RaftPort(on: HostAddress("0.0.0.0:7101"))
/// ```
///
/// Making a value does not look the name up. Names are kept in lower case, and `localhost` means 127.0.0.1.
public struct HostAddress: Hashable, Sendable {
    private enum Place: Hashable, Sendable {
        case numeric(SocketAddress)
        case named(String, port: UInt16)
    }

    /// With a colon and a port, such a name fills the 255 bytes that a cluster stores for a member's address.
    private static let longestNameBytes = 249
    private static let longestLabelBytes = 63

    private let place: Place

    /// Parses `db-1.example.org:7101`, `10.0.0.1:7101` or `[fd00::1]:7101`.
    ///
    /// A name has at most 249 bytes: ASCII letters, digits, `-`, `_`, and dots between its parts or at its end.
    ///
    /// - Throws: ``SocketAddressError``.
    public init(_ text: String) throws(SocketAddressError) {
        let (host, port) = try SocketAddress.split(text)
        guard let address = HostAddress(host: host, port: port) else { throw .malformed(text) }
        // Brackets are only for numeric addresses.
        guard address.numeric != nil || text.utf8.first != UInt8(ascii: "[") else { throw .malformed(text) }
        self = address
    }

    /// A numeric address.
    public init(_ address: SocketAddress) { place = .numeric(address) }

    /// Nil unless `host` is a numeric address or a valid name.
    package init?(host: String, port: UInt16) {
        // C would stop reading at a zero byte.
        guard host.utf8.count <= Self.longestNameBytes, host.utf8.allSatisfy({ (1..<0x80).contains($0) }) else {
            return nil
        }
        let host = host.lowercased()
        if let address = try? SocketAddress(host: host, port: port, loopbackOnly: false) {
            place = .numeric(address)
        } else if Self.isName(Array(host.utf8)) {
            place = .named(host, port: port)
        } else {
            return nil
        }
    }

    private init(_ place: Place) { self.place = place }

    package static func loopback(port: UInt16) -> HostAddress { HostAddress(SocketAddress.loopback(port: port)) }

    /// The host without the port: `db-1.example.org`, `10.0.0.1` or `fd00::1`.
    public var host: String {
        switch place {
        case .numeric(let address): address.host
        case .named(let name, _): name
        }
    }

    /// The port.
    public var port: UInt16 {
        switch place {
        case .numeric(let address): address.port
        case .named(_, let port): port
        }
    }

    /// Nil if the host is a name.
    package var numeric: SocketAddress? { if case .numeric(let address) = place { address } else { nil } }

    /// False for a name, because it can point to another machine at any time.
    package var isLoopback: Bool { numeric?.isLoopback == true }

    package var isWildcard: Bool { numeric?.isWildcard == true }

    package func with(port: UInt16) -> HostAddress {
        switch place {
        case .numeric(let address): HostAddress(address.with(port: port))
        case .named(let name, _): HostAddress(.named(name, port: port))
        }
    }

    private static func isName(_ bytes: [UInt8]) -> Bool {
        let dot = UInt8(ascii: ".")
        let labels = bytes.dropLast(bytes.last == dot ? 1 : 0).split(separator: dot, omittingEmptySubsequences: false)
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        let letters = UInt8(ascii: "a")...UInt8(ascii: "z")
        for label in labels {
            guard (1...longestLabelBytes).contains(label.count), label.first != UInt8(ascii: "-"),
                label.allSatisfy({ digits.contains($0) || letters.contains($0) || "-_".utf8.contains($0) })
            else { return false }
        }
        // The resolver would read `10.1` or `0x7f000001` as an address. `10.0.0.256` is a mistyped one.
        guard let last = labels.last else { return false }
        return !last.allSatisfy(digits.contains) && !last.starts(with: "0x".utf8)
    }
}

extension HostAddress: CustomStringConvertible {
    /// The text that `init(_:)` reads.
    public var description: String { numeric?.description ?? "\(host):\(port)" }
}
