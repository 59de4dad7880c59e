import RaftCore

extension ClusterIdentity.Evidence {
    init(_ message: WireMessage) {
        self = .none
        if case .hasNoLog(isQuestion: true) = message { self = .awaitsFounders }
        guard case .raft(let raft) = message else { return }
        switch raft.kind {
        case .appendEntries, .installSnapshot: self = .leads(raft.term)
        default: break
        }
    }
}

extension ClusterIdentity.Verdict {
    func event(about peer: NodeID) -> RaftEvent? {
        switch self {
        case .accept, .drop: nil
        case .reportForeignLeader:
            .error(
                "server \(peer.rawValue) leads another cluster, and lists this server as a member. This server keeps "
                    + "its own data, and does not take part. To join that cluster, stop this server, move its data "
                    + "directory away, and start it as a joining server. Otherwise remove it from that cluster"
            )
        case .reportForeignMember:
            .warning(
                "server \(peer.rawValue) has the data of another cluster, or data of unknown origin, and is refused. "
                    + "It can join with an empty data directory"
            )
        case .reportWaitingFounder:
            .warning(
                "server \(peer.rawValue) waits to found a cluster with this server, which already has a cluster of its "
                    + "own. To found a new one, move this server's data directory away. To keep the data, start the "
                    + "other server as a joining server, and add it"
            )
        }
    }
}
