import RaftCore

extension RaftEvent {
    /// A term has a second leader only if a server has forgotten its vote (rule P34). Their logs may then differ at
    /// equal positions, which no comparison of logs reveals.
    static func secondLeader(_ leader: NodeID, after other: NodeID, in term: Term) -> RaftEvent {
        .error(
            "ACKNOWLEDGED WRITES MAY BE LOST. Servers \(other.rawValue) and \(leader.rawValue) have both led term "
                + "\(term.rawValue), so a server has lost data unnoticed, or runs from a copy. Copy this server's "
                + "directory now, and compare the servers' data"
        )
    }
}
