public import ConclaveNet
public import RaftCore

/// The connection between the nodes of a cluster.
///
/// ```swift
/// let port = try RaftPort(7101)
/// let transport = RaftTransport.tcp(port, peers: [NodeID(2): 7102, NodeID(3): 7103])
/// ```
public struct RaftTransport: Sendable {
    enum Kind: Sendable {
        case network(RaftNetwork)
        case tcp(TCPSettings)
    }

    let kind: Kind

    /// A network in this process.
    ///
    /// ```swift
    /// let network = RaftNetwork()  // one for all nodes
    /// let transport = RaftTransport.inMemory(network)
    /// let node = try RaftNode(options, machine: Scores(), storage: .memory(), transport: transport, in: system)
    /// ```
    public static func inMemory(_ network: RaftNetwork) -> RaftTransport { RaftTransport(kind: .network(network)) }

    /// TCP on 127.0.0.1.
    ///
    /// - Parameters:
    ///   - port: the port on which this node listens.
    ///   - peers: the ports of the other founders; may include this node's own. Empty for a node that joins: the
    ///     members connect to it when it is added.
    ///   - secret: at least 16 random bytes, the same on all nodes. Nodes prove to each other that they know it.
    ///     Without a secret, any program on this machine can connect as a node.
    public static func tcp(_ port: RaftPort, peers: [NodeID: UInt16], secret: Secret? = nil) -> RaftTransport {
        let addresses = peers.mapValues { HostAddress.loopback(port: $0) }
        return RaftTransport(kind: .tcp(TCPSettings(port: port, addresses: addresses, secret: secret, isLocal: true)))
    }

    /// TCP between machines. With a secret, it is encrypted as `RaftNodeOptions.encryption` says.
    ///
    /// ```swift
    /// let secret = Secret(try Data(contentsOf: URL(filePath: "cluster-secret")))
    /// let port = try RaftPort(on: HostAddress("0.0.0.0:7101"))
    /// try await serveLocks(id, over: .tcp(port, addresses: addresses, secret: secret))
    /// ```
    ///
    /// A node looks up a peer's name at each attempt to connect, and never on a worker. So it waits for a name that
    /// does not resolve yet, and follows a name that moves.
    ///
    /// - Parameters:
    ///   - port: where this node listens.
    ///   - addresses: where each founder is reached, including this node. A node that joins passes only its own
    ///     address: the members connect to it when it is added.
    ///   - secret: at least 16 random bytes, the same on all nodes. Nodes prove to each other that they know it.
    ///     Without a secret, `RaftNode` refuses every host except 127.0.0.1, ::1 and localhost.
    ///   - oldSecret: a second secret that the node accepts, and offers to peers that refuse `secret`. To change the
    ///     secret without an outage, restart one node after the other with both, and then again with only the new one.
    public static func tcp(
        _ port: RaftPort,
        addresses: [NodeID: HostAddress],
        secret: Secret?,
        oldSecret: Secret? = nil
    ) -> RaftTransport {
        RaftTransport(kind: .tcp(TCPSettings(port: port, addresses: addresses, secret: secret, oldSecret: oldSecret)))
    }
}

/// A port where a node listens for other nodes. It is opened immediately, so that its number can be passed to the other
/// nodes before any node starts. The port is free again when the node has stopped and this value is released.
///
/// ``RaftTransport`` has an example.
public struct RaftPort: Sendable {
    package let socket: Socket
    /// Has the port that the kernel chose.
    package let address: SocketAddress

    /// Listens on 127.0.0.1.
    ///
    /// ``RaftTransport`` has an example.
    ///
    /// - Parameter number: 0 selects a free port.
    /// - Throws: `RaftPortTaken`.
    public init(_ number: UInt16 = 0) throws { try self.init(on: .loopback(port: number)) }

    /// Listens on an address of this machine.
    ///
    /// `RaftTransport.tcp` has an example.
    ///
    /// - Parameter address: `0.0.0.0:7101` listens on all IPv4 addresses, even if they change, and `[::]:7101` on all
    ///   IPv6 addresses. A name must already point to this machine. It is looked up once, which blocks the caller.
    ///   Port 0 selects a free port.
    /// - Throws: `RaftPortTaken`.
    public init(on address: HostAddress) throws {
        do {
            let local = try address.numeric ?? address.ownAddress(in: SystemResolver.resolveBlocking(address))
            socket = try Socket.listen(on: local)
            self.address = socket.localAddress ?? local
        } catch {
            throw RaftPortTaken(address: address, reason: "\(error)")
        }
    }

    /// The port number for the other nodes.
    public var number: UInt16 { address.port }
}

/// A port cannot be opened.
public struct RaftPortTaken: Error, Sendable, CustomStringConvertible {
    private let address: HostAddress
    /// The requested port.
    public let number: UInt16
    /// The reason from the operating system.
    public let reason: String

    fileprivate init(address: HostAddress, reason: String) {
        self.address = address
        number = address.port
        self.reason = reason
    }

    /// A human-readable description.
    public var description: String { "cannot listen on \(address): \(reason)" }
}
