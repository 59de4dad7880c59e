public import ConclaveNet
public import RaftCore
import RaftLog

/// The connection between the nodes of a cluster.
public struct RaftTransport: Sendable {
    enum Kind: Sendable {
        case network(RaftNetwork)
        case tcp(RaftPort, peers: [NodeID: UInt16], secret: Secret?)
    }

    let kind: Kind

    /// A network in this process.
    public static func inMemory(_ network: RaftNetwork) -> RaftTransport { RaftTransport(kind: .network(network)) }

    /// TCP on 127.0.0.1, without encryption.
    ///
    /// - Parameters:
    /// - port: the port on which this node listens.
    /// - peers: the ports of the other founders; may include this node's own. Empty for a node that joins: the members
    ///   connect to it when it is added.
    /// - secret: at least 16 random bytes, the same on all nodes. Nodes prove to each other that they know it. Without
    ///   a secret, any program on this machine can connect as a node.
    public static func tcp(_ port: RaftPort, peers: [NodeID: UInt16], secret: Secret? = nil) -> RaftTransport {
        RaftTransport(kind: .tcp(port, peers: peers, secret: secret))
    }
}

/// A port on 127.0.0.1 where a node listens for other nodes. It is opened immediately, so that its number can be passed
/// to the other nodes before any node starts. The port is free again when the node has stopped and this value is
/// released.
public struct RaftPort: Sendable {
    let socket: Socket

    /// - Parameter number: 0 selects a free port.
    /// - Throws: `RaftPortTaken`.
    public init(_ number: UInt16 = 0) throws {
        do { socket = try Socket.listen(on: .loopback(port: number)) } catch {
            throw RaftPortTaken(number: number, reason: "\(error)")
        }
    }

    /// The port number for the other nodes.
    public var number: UInt16 { socket.localAddress?.port ?? 0 }
}

/// A port cannot be opened.
public struct RaftPortTaken: Error, Sendable, CustomStringConvertible {
    /// The requested port.
    public let number: UInt16
    /// The reason from the operating system.
    public let reason: String

    /// A human-readable description.
    public var description: String { "cannot listen on 127.0.0.1:\(number): \(reason)" }
}
