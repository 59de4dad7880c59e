internal import RaftCore

/// Leaders change the membership one change at a time, and not before they commit an entry of their term. A snapshot
/// brings its own configuration (rules P2 and P4).
package struct MembershipChecker: Sendable {
    private struct Seen {
        var change = LogIndex.zero
        var snapshot = LogIndex.zero
    }

    private var seen = NumberedTable<NodeID, Seen>()
    package private(set) var changeCount = 0

    package init() {}

    package mutating func restarted(_ core: some ObservedCore) {
        seen[core.id] = Seen(change: core.configurationIndex, snapshot: core.snapshotIndex)
    }

    package mutating func look(at core: some ObservedCore) -> String? {
        let before = seen[core.id] ?? Seen()
        guard core.configurationIndex != before.change || core.snapshotIndex != before.snapshot else { return nil }
        seen[core.id] = Seen(change: core.configurationIndex, snapshot: core.snapshotIndex)
        if let snapshot = core.snapshot, snapshot.last.index > before.snapshot, core.lastIndex == snapshot.last.index,
            core.logStart.index == core.lastIndex, core.configuration != snapshot.configuration
        {
            return "membership: server \(core.id) installed a snapshot with \(snapshot.configuration) but uses "
                + "\(core.configuration)"
        }
        guard core.role == .leader, core.configurationIndex > before.change,
            core.term(at: core.configurationIndex) == core.term
        else { return nil }
        changeCount += 1
        if core.term(at: core.commitIndex) != core.term {
            return "membership: server \(core.id) changed it before it committed an entry of \(core.term)"
        }
        if before.change > core.commitIndex {
            return "membership: server \(core.id) appended a change at \(core.configurationIndex) before it committed "
                + "the one at \(before.change)"
        }
        return nil
    }
}
