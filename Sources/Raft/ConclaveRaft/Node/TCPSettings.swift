import ConclaveNet
import RaftCore

/// What a user passed to `RaftTransport.tcp`.
struct TCPSettings: Sendable {
    let port: RaftPort
    let addresses: [NodeID: HostAddress]
    let secret: Secret?
    var oldSecret: Secret?
    /// Whether the user gave port numbers only. The node then advertises `port`, whatever `addresses` says.
    var isLocal = false

    /// The address at which the other nodes reach this one.
    func ownAddress(_ id: NodeID) -> HostAddress {
        if isLocal { return port.address.isWildcard ? .loopback(port: port.number) : HostAddress(port.address) }
        return addresses[id] ?? HostAddress(port.address)
    }

    /// Says which secret is too short, if any.
    var shortSecret: String? {
        let named = [("the secret", secret), ("the old secret", oldSecret)]
        guard let name = named.first(where: { $0.1?.isTooShortForKey == true })?.0 else { return nil }
        return "\(name) is too short and could be guessed. Use at least \(Secret.minimumKeyBytes) random bytes"
    }

    /// Throws if the node would be open to other machines without a secret, cannot encrypt as it should, or could never
    /// form its cluster.
    func check(_ options: RaftNodeOptions) throws(RaftNodeError) {
        func refusal(_ text: String) -> RaftNodeError { RaftNodeError(.sockets, Unusable(text)) }
        let listed = addresses.sorted { $0.key < $1.key }
        let routes = options.routes.sorted { $0.key < $1.key }
        if let (id, route) = routes.first(where: { $0.value.isWildcard || $0.value.port == 0 }) {
            throw refusal("no node can connect to \(route). Give the route to \(id) a host and a port")
        }
        if secret == nil {
            let used = [HostAddress(port.address)] + listed.map(\.value) + routes.map(\.value)
            if let open = used.first(where: { !$0.isLoopback }) {
                throw refusal("with the address \(open), other machines could change the data. Pass a secret")
            }
            if oldSecret != nil { throw refusal("an old secret needs a new one. Pass a secret") }
        }
        if options.encryption == .required {
            if secret == nil { throw refusal("encryption needs a secret. Pass the same one to all servers") }
            if let shortSecret { throw refusal("encryption cannot start, because \(shortSecret)") }
            do { try options.encryption.loadLibrary() } catch { throw RaftNodeError(.sockets, error) }
        }
        guard !isLocal else { return }
        if let missing = options.members.sorted().first(where: { $0 != options.id && addresses[$0] == nil }) {
            throw refusal("the founder \(missing) has no address. Add it to the addresses")
        }
        var owners: [HostAddress: NodeID] = [:]
        for (id, address) in listed + [(key: options.id, value: ownAddress(options.id))] {
            guard !address.isWildcard, address.port != 0 else {
                throw refusal("no node can connect to \(address). Put the host and port of \(id) into the addresses")
            }
            if let other = owners.updateValue(id, forKey: address), other != id {
                throw refusal("\(other) and \(id) both have the address \(address). Give each its own")
            }
        }
    }
}

/// The cause of a `RaftNodeError` that only needs a message.
struct Unusable: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}
