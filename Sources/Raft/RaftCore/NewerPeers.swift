/// The leaders and candidates that have shown a newer log than this server's, with their data directories.
///
/// This server's configuration may be too old to name them, so it does not judge them (rule P43). A replaced directory
/// never has a newer log than one that records its successor. So an entry ends when this server's log has caught up.
struct NewerPeers: Sendable {
    private struct Peer {
        let id: NodeID
        let incarnation: UInt64
        let last: LogPosition
    }

    /// A peer can connect under any id.
    private static let limit = 16

    /// At most one for each id, the oldest first.
    private var peers: [Peer] = []

    var ids: [NodeID] { peers.map(\.id) }

    /// Nil unless a directory with this id has shown a log that is newer than `own`.
    func incarnation(of id: NodeID, newerThan own: LogPosition) -> UInt64? {
        peers.first { $0.id == id && $0.last > own }?.incarnation
    }

    /// Of two directories with one id, keeps the one with the newer log.
    mutating func record(_ id: NodeID, incarnation: UInt64, last: LogPosition) {
        if peers.contains(where: { $0.id == id && $0.last >= last }) { return }
        peers.removeAll { $0.id == id }
        if peers.count == Self.limit { peers.removeFirst() }
        peers.append(Peer(id: id, incarnation: incarnation, last: last))
    }
}
