package import RaftCore

/// Committed entries never change, and every new leader has them all (Raft §5.4).
package struct CommittedEntriesChecker: Sendable {
    /// The term of each committed entry, from index 1.
    private var terms: [Term] = []
    /// For each entry, the term of the server that first reported it as committed.
    private var committedBy: [Term] = []
    /// The commit index of each server when it was last checked.
    private var seen = NumberedTable<NodeID, LogIndex>()
    package var count: Int { terms.count }

    /// The term in which the last entry was first reported as committed.
    package var lastCommitTerm: Term { committedBy.last ?? .zero }

    package init() {}

    /// For a cluster that begins with another cluster's snapshot.
    init(after snapshot: LogPosition) {
        terms = Array(repeating: snapshot.term, count: Int(snapshot.index.rawValue))
        committedBy = terms
    }

    /// A restarted server learns its commit index again.
    package mutating func restarted(_ server: NodeID) { seen[server] = nil }

    package mutating func look(at core: some ObservedCore) -> String? {
        let before = seen[core.id] ?? .zero
        guard core.commitIndex > before else { return nil }
        seen[core.id] = core.commitIndex
        var index = max(before.next, core.logStart.index)
        if index == .zero { index = index.next }
        while index <= core.commitIndex {
            guard let term = core.term(at: index) else {
                return "committed entries: server \(core.id) committed \(index), which is not in its log"
            }
            let place = Int(index.rawValue) - 1
            if place > terms.count {
                return "committed entries: server \(core.id) has a snapshot of \(index), which is not committed"
            }
            if place == terms.count {
                terms.append(term)
                committedBy.append(core.term)
            } else if terms[place] != term {
                return
                    "committed entries: server \(core.id) has \(index) of \(term), but that of \(terms[place]) is committed"
            }
            index = index.next
        }
        return nil
    }

    /// Checks that a new leader has all entries committed in earlier terms (Raft §5.4.3). Later terms are exempt: they
    /// may have committed entries while the candidate was paused before counting its last vote.
    package func elected(_ core: some ObservedCore) -> String? {
        var place = Int(core.logStart.index.rawValue)
        while place < terms.count {
            let index = LogIndex(UInt64(place + 1))
            if committedBy[place] < core.term, core.term(at: index) != terms[place] {
                return "leader completeness: server \(core.id) leads in \(core.term) without committed \(index)"
            }
            place += 1
        }
        return nil
    }
}
