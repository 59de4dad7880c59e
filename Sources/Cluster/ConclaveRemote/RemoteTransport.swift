package import Conclave
package import ConclaveNet
package import RaftCore

/// Carries the frames of a `RemoteNode`: whole, at most once, and in order while a link is up.
///
/// It is the part of Raft's `Transport` that this module needs, with the same promises. `ConclaveCluster` joins the
/// two, so that this module builds at the same time as `ConclaveRaft`.
package protocol RemoteTransport: Sendable {
    /// Connects to the peers and passes their frames to `sink`. Spawns its actors as children of `context`.
    func start<Message>(under context: borrowing Context<Message>, sink: RemoteFrameSink) throws

    /// Whether the link to `peer` is up, and all traffic to and from it is encrypted.
    func isEncrypted(_ peer: NodeID) -> Bool

    /// Replaces the set of peers.
    func setPeers(_ peers: [NodeID: HostAddress])

    /// Returns at once. Without a link the frame is dropped.
    func send(_ frame: [UInt8], to peer: NodeID)
}

/// Passes what the transport reports to the peer's actor.
package struct RemoteFrameSink: Sendable {
    let directory: Directory

    package func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID) throws {
        try directory.peer(peer)?.receive(frame)
    }

    package func linkUp(_ peer: NodeID, incarnation: UInt64) { directory.peer(peer)?.tell(.linkUp) }

    package func linkDown(_ peer: NodeID, _ reason: LinkFailure) {
        directory.peer(peer)?.tell(.end(.linkLost("\(reason)")))
    }

    package func bytesArrived(from peer: NodeID) { directory.peer(peer)?.tell(.progress) }
}
