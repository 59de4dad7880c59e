import ConclavePlantedBugs
import ConclaveTestSupport
import RaftScenario
import Testing

@testable import RaftCore

@Suite(.admitted(.realTime)) struct PersistenceRuleTests {
    @Test("P8: a vote is sent after it is written")
    func voteWaits() {
        var core = RaftCore.lone()
        core.hear(vote(.start), from: n2, term: 1)
        let output = core.takeOutput()
        #expect(output.hardState == RaftHardState(term: Term(1), vote: n2))
        #expect(output.messages.isEmpty && output.late(to: n2) == [.voteResponse(granted: true)])
    }

    @Test("P8: entries are acknowledged after they are written")
    func acknowledgementWaits() {
        var core = RaftCore.lone(term: 1)
        core.hear(append(after: .start, terms: [1, 1]), from: n2)
        let output = core.sync()
        #expect(output.entriesToAppend.count == 2 && output.messages.isEmpty)
        #expect(output.late(to: n2) == [accepted(2)])
        core.hear(append(after: position(2, 1)), from: n2)
        #expect(core.takeOutput().early(to: n2) == [accepted(2)])
    }

    @Test("P8: heartbeats are answered during a write, with what is durable")
    func answersDuringWrite() {
        var core = RaftCore.lone(term: 1, log: [1])
        core.hear(append(after: position(1, 1), terms: [1, 1]), from: n2)
        _ = core.takeOutput()
        core.hear(append(after: position(3, 1), round: 4), from: n2)
        let output = core.takeOutput()
        #expect(output.early(to: n2) == [accepted(1, round: 4)])
        #expect(output.late(to: n2) == [accepted(3, round: 4)])
    }

    @Test("P8: nothing is acknowledged in a term that is not yet durable")
    func termFirst() {
        var core = RaftCore.lone(term: 1, log: [1])
        core.hear(append(after: position(1, 1), round: 1), from: n2, term: 2)
        let output = core.sync()
        #expect(output.hardState == RaftHardState(term: Term(2), vote: n2))
        #expect(output.messages.isEmpty && output.late(to: n2) == [accepted(1, round: 1)])
        core.hear(append(after: position(1, 1), round: 2), from: n2)
        #expect(core.takeOutput().early(to: n2) == [accepted(1, round: 2)])
    }

    @Test("P8: a candidate asks for votes and counts its own once its vote is durable")
    func ownVoteWaits() throws {
        var core = RaftCore.lone()
        while core.role == .follower { core.tick() }
        core.hear(.preVoteResponse(granted: true, campaignTerm: .zero), from: n2)
        let output = core.takeOutput()
        #expect(output.hardState == RaftHardState(term: Term(1), vote: n1))
        #expect(output.late(to: n2) == [vote(.start)])
        #expect(output.late(to: n3) == [vote(.start)])
        core.hear(.voteResponse(granted: true), from: n2)
        #expect(core.role == .candidate)
        core.persisted(try #require(output.ticket))
        #expect(core.role == .leader)
    }

    @Test("P8: a leader sends entries before its own sync, but counts itself after it")
    func leaderWaitsForItself() throws {
        var core = RaftCore.lone()
        core.win()
        core.hear(accepted(1), from: n2)
        #expect(core.commitIndex == LogIndex(1))
        core.sync()
        _ = core.propose([1])
        let output = core.takeOutput()
        #expect(output.early(to: n2).count == 1 && output.messagesAfterPersist.isEmpty)
        core.hear(accepted(2), from: n2)
        #expect(core.commitIndex == LogIndex(1))
        core.persisted(try #require(output.ticket))
        #expect(core.commitIndex == LogIndex(2))
    }

    @Test("P8: a quorum of followers commits before the leader's own write is done")
    func quorumWithoutLeader() {
        var core = RaftCore.lone()
        core.win()
        _ = core.propose([1])
        _ = core.takeOutput()
        for peer in [n2, n3] { core.hear(accepted(2), from: peer) }
        #expect(core.commitIndex == LogIndex(2) && core.persistedIndex == LogIndex(1))
        #expect(core.takeOutput().committed.map(\.index) == [LogIndex(1), LogIndex(2)])
    }

    @Test("P8: a server that crashes and restarts votes only once in a term", arguments: 1...UInt64(50))
    func votesOnce(seed: UInt64) {
        var random = TestRandom(seed: seed)
        var disk = RestoredState()
        var core = RaftCore.lone(voters: 5, seed: seed)
        var unsynced: [RaftOutput] = []
        var votes: [Term: NodeID] = [:]
        for step in 0..<400 {
            let candidate = NodeID(2 + random.next() % 4)
            switch random.next() % 4 {
            case 0, 1:
                core.hear(vote(.start), from: candidate, term: UInt64(step / 20))
                unsynced.append(core.takeOutput())
            case 2 where !unsynced.isEmpty:
                let output = unsynced.removeFirst()
                disk.write(output)
                if let ticket = output.ticket { core.persisted(ticket) }
                for message in output.messagesAfterPersist where message.kind == .voteResponse(granted: true) {
                    let earlier = votes.updateValue(message.to, forKey: message.term)
                    #expect(earlier == nil || earlier == message.to, "seed \(seed)")
                }
            case 3 where random.next() % 4 == 0:
                unsynced = []
                core = RaftCore(id: n1, voters: core.voters, restored: disk, seed: seed + UInt64(step))
            default: break
            }
        }
        #expect(votes.count > 5)
    }

    /// n1 and n2 have committed an entry that n3 has not yet written, and n1 crashes. n3 campaigns and crashes before
    /// its disk has finished. It campaigns again in the same term, with a shorter log and late answers to its first
    /// campaign.
    private func standTwice(_ bug: PlantedBug?) throws {
        var world = World(servers: 3, faultInjection: bug?.faultInjection ?? FaultInjection())
        try world.elect(n1)
        try world.propose(n1, [1])
        try world.sync(n1)
        try world.deliverAll()
        try world.sync(n2)
        try world.deliverAll()
        #expect(world.checker.committed.count == 2 && world.core(n3).lastIndex == LogIndex(2))
        try world.crash(n1, noticed: true)
        world.network = []

        try world.tick(n3, 6)
        #expect(world.core(n3).role == .preCandidate)
        try world.deliverAll()
        let preVote = world.network
        try world.deliverAll()
        #expect(world.core(n3).role == .candidate)
        try world.deliverAll()
        try world.sync(n2)
        let vote = world.network
        try world.crash(n3)
        world.network = []

        world.start(n3)
        try world.tick(n3, 30)
        for message in preVote { try world.deliver(message) }
        try world.sync(n3)
        for message in vote { try world.deliver(message) }
        #expect(world.core(n3).role != .leader)
    }

    @Test("P8: late votes from before a crash do not elect a server with a shorter log")
    func requestsWait() throws {
        try standTwice(nil)
        #expect(throws: Violation.self) { try standTwice(.asksForVotesBeforeDisk) }
    }

    @Test("P9: a new leader's entries are written together with its term")
    func termWithEntries() {
        var core = RaftCore.lone(term: 1, log: [1])
        core.hear(append(after: position(1, 1), terms: [4]), from: n2, term: 4)
        let output = core.takeOutput()
        #expect(output.hardState == RaftHardState(term: Term(4), vote: n2))
        #expect(output.entriesToAppend.map(\.term) == [Term(4)])
        // After a crash between the two writes, the disk has the term without the entries. That is valid.
        var disk = RestoredState(hardState: RaftHardState(term: Term(1)), entries: entries(terms: [1]))
        var termOnly = output
        termOnly.entriesToAppend = []
        disk.write(termOnly)
        let restarted = RaftCore(id: n1, voters: [n1, n2, n3], restored: disk, seed: 2)
        #expect(restarted.term == Term(4) && restarted.lastIndex == LogIndex(1))
    }

    @Test("P9: a server does not start if its log has a later term than its hard state")
    func entriesWithoutTerm() async {
        await #expect(processExitsWith: .failure) {
            _ = RaftCore.lone(term: 1, log: [1, 2])
        }
    }

    @Test("P10: a late completion does not count for entries that were written back")
    func overwrittenAndBack() throws {
        var core = RaftCore.lone(term: 1, log: [1])
        core.hear(append(after: position(1, 1), terms: [1, 1]), from: n2)
        let first = core.takeOutput()
        core.hear(append(after: position(1, 1), terms: [2]), from: n3, term: 2)
        let second = core.takeOutput()
        core.hear(append(after: position(1, 1), terms: [1, 1, 3]), from: n2, term: 3)
        let third = core.takeOutput()
        #expect(first.entriesToAppend == Array(third.entriesToAppend.prefix(2)))

        core.persisted(try #require(first.ticket))
        #expect(core.persistedIndex == LogIndex(1))
        core.persisted(try #require(second.ticket))
        #expect(core.persistedIndex == LogIndex(1))
        core.persisted(try #require(third.ticket))
        #expect(core.persistedIndex == LogIndex(4))
    }

    @Test("P10: a completion does not count for entries that replaced its own")
    func replacedWithinTerm() throws {
        var core = RaftCore.lone(term: 1, log: [1])
        core.hear(append(after: position(1, 1), terms: [1, 1, 1]), from: n2)
        core.hear(append(after: position(1, 1)), from: n3, term: 5)
        let old = core.takeOutput()
        core.hear(append(after: position(1, 1), terms: [5, 5, 5, 5]), from: n3)
        let new = core.takeOutput()
        core.persisted(try #require(old.ticket))
        #expect(core.persistedIndex == LogIndex(1))
        core.persisted(try #require(new.ticket))
        #expect(core.persistedIndex == LogIndex(5))
    }

    @Test("P10: a new term during a write does not prevent later completions")
    func newTermStillCompletes() throws {
        var core = RaftCore.lone(term: 1, log: [1])
        core.hear(append(after: position(1, 1), terms: [1, 1]), from: n2)
        let write = core.takeOutput()
        core.hear(append(after: position(3, 1)), from: n3, term: 2)
        let term = core.takeOutput()
        core.persisted(try #require(write.ticket))
        #expect(core.persistedIndex == LogIndex(1))
        core.persisted(try #require(term.ticket))
        #expect(core.persistedIndex == LogIndex(3))
    }

    @Test("a truncated log is written from the truncation on")
    func cutIsWritten() {
        var core = RaftCore.lone(term: 1, log: [1, 1, 1])
        core.hear(append(after: position(1, 1), terms: [2]), from: n2, term: 2)
        #expect(core.persistedIndex == LogIndex(1) && core.lastIndex == LogIndex(2))
        let output = core.sync()
        #expect(output.entriesToAppend.map(\.index) == [LogIndex(2)] && core.persistedIndex == LogIndex(2))
    }
}
