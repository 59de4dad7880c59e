package import RaftCore

/// While a leader holds a lease, no other leader commits, because the followers have promised not to elect one (rule
/// P24). Times are ticks of each server's own clock.
package struct LeaseChecker: Sendable {
    private struct Seen {
        /// When the server last heard from its leader, in ticks since its start.
        var heardAt: UInt64 = 0
        var hardState = RaftHardState()
    }

    private var seen = NumberedTable<NodeID, Seen>()

    package init() {}

    /// A restarted server must wait as if it had just heard from its leader.
    package mutating func restarted(_ server: NodeID, _ hardState: RaftHardState) {
        seen[server] = Seen(hardState: hardState)
    }

    package mutating func heard(_ server: NodeID, at now: UInt64) { seen[server, default: Seen()].heardAt = now }

    /// `timeout` is how many ticks a server withholds its vote after leader contact. Transfers are exempt.
    package mutating func look(
        at server: NodeID,
        _ hardState: RaftHardState,
        now: UInt64,
        timeout: UInt64,
        isTransfer: Bool
    ) -> String? {
        let before = seen[server, default: Seen()]
        guard (hardState.term, hardState.vote) != (before.hardState.term, before.hardState.vote) else { return nil }
        seen[server]?.hardState = hardState
        guard let vote = hardState.vote, !isTransfer, now < before.heardAt + timeout else { return nil }
        return
            "lease promise: server \(server) voted for \(vote) in \(hardState.term), \(now - before.heardAt) ticks after its "
            + "leader's last message, but promised to wait \(timeout)"
    }

    package func holdsLease(_ server: NodeID, in term: Term, lastCommitIn other: Term) -> String? {
        if other <= term { return nil }
        return "lease: server \(server) holds a lease in \(term), but entries were committed in \(other)"
    }
}
