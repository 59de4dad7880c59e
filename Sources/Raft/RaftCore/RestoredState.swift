/// What a server finds on its disk when it starts.
package struct RestoredState: Hashable, Sendable {
    package var hardState: RaftHardState
    /// Nil if the state machine starts empty.
    package var snapshot: SnapshotMetadata?
    /// The durable log. Consecutive; the first entry is at index 1 or later, but at most one after the snapshot's last.
    package var entries: [LogEntry]
    /// Entries after `entries` that this server may have acknowledged, and that the disk may have lost (rule P34).
    package var lost: ClosedRange<LogIndex>?
    /// The term of the last lost entry. Nil if it is unknown.
    package var lostTerm: Term?

    package init(
        hardState: RaftHardState = RaftHardState(),
        snapshot: SnapshotMetadata? = nil,
        entries: [LogEntry] = [],
        lost: ClosedRange<LogIndex>? = nil,
        lostTerm: Term? = nil
    ) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
        self.lost = lost
        self.lostTerm = lostTerm
    }

    /// The end of the log before the loss. If its term is unknown, the latest possible one.
    package var lostEnd: LogPosition? {
        lost.map { LogPosition(index: $0.upperBound, term: lostTerm ?? hardState.term) }
    }
}

/// Why a server must not start from its disk. A crash does not cause these errors: a file was deleted or damaged.
package enum RestoreError: Error, Hashable, Sendable {
    /// Entries are missing between snapshot and log (rule P30).
    case gap(snapshot: LogIndex, firstEntry: LogIndex)
    case notConsecutive(LogIndex)
    /// The log has a later term than the hard state: the two were not written in order (rule P9).
    case termBehindLog(Term, LogPosition)
    /// The log and the snapshot have different terms for the snapshot's last entry.
    case snapshotDisagrees(LogPosition)
    case unreadableConfiguration(LogIndex)
}

extension RestoreError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .gap(let snapshot, let first):
            "the log begins at \(first), but the snapshot ends at \(snapshot): entries are missing"
        case .notConsecutive(let index): "the log's entry \(index) does not follow the one before it"
        case .termBehindLog(let term, let last):
            "the log ends in \(last.term), but the durable term is \(term): term and log were written apart"
        case .snapshotDisagrees(let position):
            "the log has another entry at \(position.index) than the snapshot, \(position.term)"
        case .unreadableConfiguration(let index): "the configuration at \(index) cannot be read"
        }
    }
}

extension RestoredState {
    package func check() throws(RestoreError) {
        let base = snapshot?.last ?? .start
        var previous = base
        if let first = entries.first {
            guard first.index <= base.index.next, first.index > .zero else {
                throw .gap(snapshot: base.index, firstEntry: first.index)
            }
            previous = LogPosition(index: first.index - 1, term: .zero)
        }
        for entry in entries {
            guard entry.index == previous.index.next, entry.term >= previous.term else {
                throw .notConsecutive(entry.index)
            }
            previous = LogPosition(index: entry.index, term: entry.term)
            if entry.index == base.index, entry.term != base.term { throw .snapshotDisagrees(base) }
            if entry.index == base.index.next, entry.term < base.term { throw .notConsecutive(entry.index) }
            if entry.kind == .configuration, Configuration(decoding: entry.payload) == nil {
                throw .unreadableConfiguration(entry.index)
            }
        }
        let last = max(previous.term, base.term)
        guard last <= hardState.term else {
            throw .termBehindLog(hardState.term, LogPosition(index: max(previous.index, base.index), term: last))
        }
    }

    /// The entries that the snapshot does not cover.
    var entriesBehindSnapshot: ArraySlice<LogEntry> {
        guard let snapshot, let first = entries.first else { return entries[...] }
        return entries.dropFirst(max(0, snapshot.last.index - first.index + 1))
    }
}
