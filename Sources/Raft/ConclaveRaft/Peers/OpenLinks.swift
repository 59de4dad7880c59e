import RaftCore

/// The peers to which the transport would carry a frame. A pure value.
///
/// Each direction has its own link. So a server can follow a leader to which it cannot send yet.
struct OpenLinks {
    private let connectsOnSend: Bool
    /// A peer that was removed and added again has two links for a moment, and is listed twice.
    private var peers: [NodeID] = []

    /// See `Transport.connectsOnSend`.
    init(connectsOnSend: Bool) { self.connectsOnSend = connectsOnSend }

    func reaches(_ peer: NodeID) -> Bool { connectsOnSend || peers.contains(peer) }

    mutating func add(_ peer: NodeID) { if !connectsOnSend { peers.append(peer) } }

    /// Returns false if another link to the peer is still up.
    mutating func remove(_ peer: NodeID) -> Bool {
        if let place = peers.firstIndex(of: peer) { peers.remove(at: place) }
        return !peers.contains(peer)
    }
}
