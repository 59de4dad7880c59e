package import RaftCore

/// Committed entries are on the disks of a quorum, and no server counts an entry as durable that is not on its disk
/// (rules P5, P8, P10).
package struct DurabilityChecker: Sendable {
    /// Terms of the entries after `start`.
    private struct Terms {
        var start = LogPosition.start
        var terms: [Term] = []

        func term(at index: LogIndex) -> Term? {
            let place = index - start.index
            if place == 0 { return start.term }
            return place > 0 && place <= terms.count ? terms[place - 1] : nil
        }

        mutating func write(_ write: Write) {
            if let snapshot = write.snapshot { self = Terms(start: snapshot, terms: []) }
            guard let first = write.first else { return }
            terms.removeLast(max(0, terms.count - (first - start.index - 1)))
            terms += write.terms
        }
    }

    private struct Write {
        var snapshot: LogPosition?
        var first: LogIndex?
        var terms: [Term]
    }

    private struct ServerDisk {
        /// What survives a power cut.
        var durable = Terms()
        /// Includes pending writes.
        var written = Terms()
        var pending: [Write] = []
        var commit = LogIndex.zero
        /// Entries that the server knows it has lost. It still counts as holding them, because it never votes for a
        /// candidate that lacks them (rule P34).
        var lost: ClosedRange<LogIndex>?
        /// The latest term of the entries in `lost`.
        var lostTerm = Term.zero
        /// The end of a running server's log. Later entries may still be on its disk, but they are truncated.
        var last: LogIndex?

        mutating func write(_ write: Write) {
            pending.append(write)
            written.write(write)
        }

        mutating func sync() -> Bool {
            defer { pending.removeAll(keepingCapacity: true) }
            for write in pending { durable.write(write) }
            return !pending.isEmpty
        }

        /// Returns the previous commit index, and the term that is durable at the persisted index.
        mutating func record(_ core: some ObservedCore) -> (commit: LogIndex, durable: Term?) {
            defer { commit = core.commitIndex }
            last = core.lastIndex
            if lost != nil, !core.isQuarantined { lost = nil }
            return (commit, durable.term(at: core.persistedIndex))
        }
    }

    private var disks = NumberedTable<NodeID, ServerDisk>()
    /// The disks of servers that lost their data. Their acknowledgements may be in transit and still count, because
    /// such a server is refused and elects no leader (rule P28).
    private var gone = NumberedTable<NodeID, Terms>()

    package init() {}

    package mutating func wiped(_ server: NodeID) { gone[server] = disks[server]?.durable }

    package mutating func restored(_ state: RestoredState, by server: NodeID) {
        var terms = Terms(start: state.snapshot?.last ?? .start, terms: [])
        for entry in state.entries where entry.index > terms.start.index { terms.terms.append(entry.term) }
        disks[server] = ServerDisk(
            durable: terms,
            written: terms,
            lost: state.lost,
            lostTerm: state.lostEnd?.term ?? .zero
        )
    }

    package mutating func ended(_ server: NodeID) {
        disks[server]?.pending = []
        disks[server]?.last = nil
    }

    /// `check` is called with each entry and the term of the entry before it.
    package mutating func willWrite(
        snapshot: LogPosition?,
        _ entries: [LogEntry],
        by server: NodeID,
        _ check: (LogEntry, Term) -> Void
    ) {
        let write = Write(snapshot: snapshot, first: entries.first?.index, terms: entries.map(\.term))
        disks[server, default: ServerDisk()].write(write)
        guard let written = disks[server]?.written else { return }
        for entry in entries {
            if let term = written.term(at: entry.index - 1) { check(entry, term) }
        }
    }

    /// All pending writes are durable. Returns false if nothing was pending.
    @discardableResult
    package mutating func didWrite(_ server: NodeID) -> Bool { disks[server]?.sync() ?? false }

    package mutating func look(at core: some ObservedCore) -> String? {
        let (before, durable) = disks[core.id, default: ServerDisk()].record(core)
        if core.persistedIndex > core.snapshotIndex, let term = core.term(at: core.persistedIndex), durable != term {
            return
                "persisted index: server \(core.id) counts \(core.persistedIndex) of \(term) as durable, but it is not"
        }
        guard core.role == .leader, core.commitIndex > before, let term = core.term(at: core.commitIndex) else {
            return nil
        }
        let holders = core.configuration.members.filter { holds(core.commitIndex, term, core.server(of: $0)) }
        if core.configuration.isQuorum(Set(holders)) { return nil }
        return "committed on a quorum: server \(core.id) committed \(core.commitIndex) of \(term), durable on "
            + "\(holders), no quorum of \(core.configuration)"
    }

    private func holds(_ index: LogIndex, _ term: Term, _ server: NodeID) -> Bool {
        guard let disk = disks[server] else { return false }
        if let gone = gone[server], gone.start.index >= index || gone.term(at: index) == term { return true }
        if disk.lost?.contains(index) == true, term <= disk.lostTerm { return true }
        if let last = disk.last, last < index { return false }
        return disk.durable.start.index >= index || disk.durable.term(at: index) == term
    }
}
