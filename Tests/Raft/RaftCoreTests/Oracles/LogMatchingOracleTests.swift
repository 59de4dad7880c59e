import ConclavePlantedBugs
import ConclaveTestSupport
import Testing

@testable import RaftCore

@Suite("Oracle: log matching", .admitted(.alone)) struct LogMatchingOracleTests {
    /// A follower as in figure 2 of the Raft paper: the terms of its entries, and its commit index.
    private struct Follower {
        var terms: [UInt64] = []
        var commit = 0

        /// Returns whether the follower has the previous entry.
        mutating func hear(previous: Int, _ leader: [UInt64], upTo end: Int, leaderCommit: Int) -> Bool {
            guard previous <= terms.count, previous == 0 || terms[previous - 1] == leader[previous - 1] else {
                return false
            }
            var index = previous
            while index < end {
                if index >= terms.count {
                    terms.append(leader[index])
                } else if terms[index] != leader[index] {
                    terms.removeLast(terms.count - index)
                    terms.append(leader[index])
                }
                index += 1
            }
            commit = max(commit, min(leaderCommit, end))
            return true
        }
    }

    /// Changes a core after a message, so that it misbehaves.
    private typealias FaultInjection = @Sendable (inout RaftCore, _ end: Int) -> Void

    private static let fresh = RaftCore.lone()

    /// Leaders of ascending terms send messages in random order, some from an earlier leader. Each leader has the
    /// committed entries of the previous one.
    private static func history(_ random: inout TestRandom, _ meddle: FaultInjection = { _, _ in }) -> Bool {
        var core = fresh
        var follower = Follower()
        var leader: [UInt64] = []
        var committed = 0
        var term: UInt64 = 0
        for _ in 0..<(2 + Int(random.next() % 3)) {
            let former = (leader: leader, term: term)
            term += 1 + random.next() % 2
            leader = Array(leader.prefix(committed + Int(random.next() % UInt64(leader.count - committed + 1))))
            for _ in 0..<(1 + Int(random.next() % 4)) { leader.append(term) }
            for _ in 0..<(1 + Int(random.next() % 4)) {
                let draw = random.next()
                let isStale = former.term > 0 && draw >> 60 == 0
                let (sender, senderTerm) = isStale ? former : (leader, term)
                let previous = Int(draw % UInt64(sender.count + 1))
                let end = previous + Int(draw >> 16 % UInt64(sender.count - previous + 1))
                let isHeard = core.term.rawValue <= senderTerm
                core.hear(
                    append(
                        after: position(UInt64(previous), previous == 0 ? 0 : sender[previous - 1]),
                        terms: Array(sender[previous..<end]),
                        commit: UInt64(committed)
                    ),
                    from: NodeID(2 + senderTerm % 2),
                    term: senderTerm
                )
                meddle(&core, end)
                // A follower accepts all entries up to its commit index, because each leader has them.
                let isAccepted =
                    isHeard
                    && (previous < follower.commit
                        || follower.hear(previous: previous, sender, upTo: end, leaderCommit: committed))
                if !agree(core, follower) { return false }
                let output = core.sync()
                if isHeard, !answers(output, isAccepted, previous, end, follower) { return false }
                // A quorum may have the same entries of the leader's own term.
                if !isStale, isAccepted, end > committed, sender.count >= end, sender[end - 1] == term {
                    committed = end
                }
            }
        }
        return true
    }

    private static func agree(_ core: RaftCore, _ follower: Follower) -> Bool {
        guard core.lastIndex.rawValue == UInt64(follower.terms.count) else { return false }
        guard core.commitIndex.rawValue == UInt64(follower.commit) else { return false }
        var index = 0
        while index < follower.terms.count {
            if core.term(at: LogIndex(UInt64(index + 1)))?.rawValue != follower.terms[index] { return false }
            index += 1
        }
        return true
    }

    /// Whether all answers are true: the follower has what it acknowledges, and the positions that it hints at.
    private static func answers(
        _ output: RaftOutput,
        _ isAccepted: Bool,
        _ previous: Int,
        _ end: Int,
        _ follower: Follower
    ) -> Bool {
        for message in output.messages + output.messagesAfterPersist {
            switch message.kind {
            case .appendAccepted(let match, _, _):
                if !isAccepted || match.rawValue > UInt64(max(end, follower.commit)) { return false }
            case .appendRejected(_, let hint, _, _):
                let place = Int(hint.index.rawValue)
                if isAccepted || place > min(previous, follower.terms.count) { return false }
                if place > 0, follower.terms[place - 1] != hint.term.rawValue { return false }
            default: break
            }
        }
        return true
    }

    @Test("P6, P7: a follower behaves like a simple reference model")
    func agrees() async {
        let wrong = await wrongSeeds { Self.history(&$0) }
        #expect(wrong.isEmpty)
    }

    @Test("P6, P7: the comparison detects a follower that truncates or commits too much")
    func notices() async {
        let planted: [FaultInjection] = [
            { core, end in
                let cut = LogIndex(UInt64(end)).next
                if cut > core.commitIndex, cut <= core.lastIndex { core.log.truncate(from: cut) }
            },
            { core, _ in core.commitIndex = core.lastIndex },
        ]
        for meddle in planted {
            let wrong = await wrongSeeds(histories: 1000) { Self.history(&$0, meddle) }
            #expect(!wrong.isEmpty)
        }
    }
}
