/// A leader's check that a majority of the voters after a change can commit entries.
///
/// A configuration takes effect when it is appended, and only its own majority can commit or replace it. So a change
/// without a live majority would stop the cluster. Only answers to messages sent after the check began count, because a
/// server that answered a moment ago may have failed since.
package struct RollCall: Sendable {
    package enum Outcome: Sendable { case majority, open, noMajority }

    fileprivate let term: Term
    fileprivate let round: ReadRound
    fileprivate let commitIndex: LogIndex
}

extension RaftCore {
    /// Begins or continues `rollCall` for a configuration that is not appended yet. This server must lead.
    package mutating func call(_ rollCall: inout RollCall?, for changed: Configuration) -> RollCall.Outcome {
        guard limits.needsRollCall, changed.voters != configuration.voters else { return .majority }
        let call = rollCall.flatMap { $0.term == term ? $0 : nil } ?? beginRollCall()
        rollCall = call
        let others = peers.filter { changed.voters.contains($0.id) }
        let needed = changed.voters.count / 2 + (changed.voters.contains(id) ? 0 : 1)
        func isPresent(_ peer: Progress) -> Bool { peer.confirmedRound >= call.round && peer.match >= call.commitIndex }
        if others.count(where: isPresent) >= needed { return .majority }
        return others.count { isPresent($0) || isHeard($0) } >= needed ? .open : .noMajority
    }

    private mutating func beginRollCall() -> RollCall {
        beginRound()
        requestMessageToAll()
        return RollCall(term: term, round: leading.reads.startedRound, commitIndex: commitIndex)
    }
}
