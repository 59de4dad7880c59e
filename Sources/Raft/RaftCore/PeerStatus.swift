package struct PeerStatus: Hashable, Sendable {
    package let id: NodeID
    /// The peer's durable log is known to agree up to here.
    package let match: LogIndex
    /// The first entry to send next.
    package let next: LogIndex
    package let session: ReplicationSession
    /// Whether the logs are known to agree.
    package let isReplicating: Bool
    /// Bytes of a snapshot that the peer has stored. Nil if it is not receiving one.
    package let snapshotOffset: UInt64?
    /// Ticks since the leader began to send that snapshot. Zero if it sends none.
    package let snapshotTicks: Int
    package let inflightMessages: Int
    package let inflightBytes: Int
    /// Ticks since the leader last heard from the peer.
    package let silentTicks: Int
}
