package import RaftCore

/// There is at most one leader in a term (Raft §5.2).
package struct ElectionSafetyChecker: Sendable {
    private var leaders: [Term: NodeID] = [:]
    package var electionCount: Int { leaders.count }

    package init() {}

    package mutating func elected(_ server: NodeID, in term: Term) -> String? {
        if let other = leaders[term], other != server {
            return "election safety: servers \(other) and \(server) both lead in term \(term)"
        }
        leaders[term] = server
        return nil
    }
}
