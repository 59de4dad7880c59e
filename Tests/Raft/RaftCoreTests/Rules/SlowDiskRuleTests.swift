import ConclaveTestSupport
import Testing

@testable import RaftCore

@Suite(.admitted(.computing)) struct SlowDiskRuleTests {
    /// A candidate in term 1 whose own vote has just been synced.
    private func candidate(voters: Int = 3, syncTicks: Int) throws -> RaftCore {
        var core = RaftCore.lone(voters: voters)
        while core.role == .follower { core.tick() }
        core.hear(.preVoteResponse(granted: true, campaignTerm: .zero), from: n2)
        let output = core.takeOutput()
        for _ in 0..<syncTicks { core.tick() }
        core.persisted(try #require(output.ticket))
        return core
    }

    @Test("P45: a lone voter wins its first term, however long its sync takes", arguments: [20, 35, 10_000])
    func loneVoter(syncTicks: Int) throws {
        let core = try candidate(voters: 1, syncTicks: syncTicks)
        #expect(core.role == .leader && core.term == Term(1))
    }

    @Test(
        "P45: a candidate gives its voters two syncs like its own, within a limit",
        arguments: [(0, 5..<15), (50, 115..<130), (10_000, 135..<150)]
    )
    func patience(syncTicks: Int, expected: Range<Int>) throws {
        var core = try candidate(syncTicks: syncTicks)
        let start = core.now
        while core.role == .candidate { core.tick() }
        #expect(expected.contains(Int(core.now - start)))
    }

    @Test("P45: a vote counts after the campaign's timeout, but not in the next term", arguments: [false, true])
    func lateVote(hasNextTerm: Bool) throws {
        var core = try candidate(syncTicks: 0)
        for _ in 0..<100 { core.tick() }
        if hasNextTerm { core.hear(.preVoteResponse(granted: true, campaignTerm: Term(1)), from: n3) }
        core.sync()
        core.hear(.voteResponse(granted: true), from: n2, term: 1)
        #expect(core.role == (hasNextTerm ? .candidate : .leader))
    }

    @Test("P45: a voter neither starts nor supports another election during its sync")
    func syncingVoter() throws {
        var core = RaftCore.lone()
        core.hear(vote(.start), from: n2, term: 1)
        let output = core.takeOutput()
        for _ in 0..<50 { core.tick() }
        core.hear(.preVoteRequest(last: .start), from: n3)
        core.persisted(try #require(output.ticket))
        for _ in 0..<14 { core.tick() }
        #expect(core.takeOutput().messages.isEmpty)
        core.hear(.preVoteRequest(last: .start), from: n3)
        #expect(core.takeOutput().early(to: n3) == [.preVoteResponse(granted: true, campaignTerm: Term(1))])
    }

    @Test("P45: answers to heartbeats do not pile up behind a slow write")
    func heartbeats() {
        var core = RaftCore.lone(term: 1)
        core.hear(append(after: .start, terms: [1]), from: n2)
        _ = core.takeOutput()
        for _ in 0..<5 { core.tick() }
        core.hear(append(after: position(1, 1)), from: n2)
        let output = core.takeOutput()
        #expect(output.early(to: n2) == [accepted(0)] && output.late(to: n2) == [])
    }
}
