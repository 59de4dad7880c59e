// A leader has all committed entries (Raft §5.4.3), unless servers have lost data without noticing (rule P34).
// A follower cannot undo that loss, but it can report it. Neither report changes what the server does.

extension RaftCore {
    /// Reports, once in each term, that the leader has another entry where this server has a committed one.
    mutating func reportLostCommit(in append: AppendEntries, from sender: NodeID) {
        let entry = append.entries.last { $0.index <= commitIndex }
        let shown = entry.map { LogPosition(index: $0.index, term: $0.term) } ?? append.previous
        guard shown.index <= commitIndex, lostCommitTerm < term else { return }
        // Terms never decrease along a log, so a compacted entry has at most the term of the log's start.
        guard log.term(at: shown.index).map({ $0 != shown.term }) ?? (shown.term > log.start.term) else { return }
        lostCommitTerm = term
        output.events.append(
            .error(
                "ACKNOWLEDGED WRITES ARE LOST. The log is committed up to entry \(commitIndex.rawValue), but the "
                    + "leader, server \(sender.rawValue), has a different entry \(shown.index.rawValue). Servers have "
                    + "lost data unnoticed, or run from copies. Copy this server's directory before it restarts: it "
                    + "may be the only one with these writes"
            )
        )
    }

    /// The commit index is not stored. So a server cannot tell whether entries from before its start were committed.
    mutating func reportDiscardedEntries(from index: LogIndex) {
        guard limits.reportsDiscardedEntries, index <= restoredIndex else { return }
        let fact =
            "the leader lacks entries \(index.rawValue) to \(restoredIndex.rawValue), which this server had stored "
            + "before its start, so they are discarded"
        restoredIndex = index - 1
        // A leader has all entries of its own term, unless that term has had another leader.
        guard log.last.term < term else {
            let cause = "Term \(term.rawValue) has had two leaders, so a server has lost data, or runs from a copy"
            return output.events.append(.error("ACKNOWLEDGED WRITES MAY BE LOST: \(fact). \(cause)"))
        }
        output.events.append(
            .warning(
                "\(fact). That is normal for writes that were never committed. But if another server runs from a "
                    + "copy of its directory, acknowledged writes are lost"
            )
        )
    }
}
