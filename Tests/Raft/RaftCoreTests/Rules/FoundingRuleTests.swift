import ConclaveTestSupport
import Testing

@testable import RaftCore

/// Rule P28 if a majority has lost its data: servers without data do not found a cluster by themselves.
@Suite(.admitted(.computing)) struct FoundingRuleTests {
    private func newcomer(_ restored: RestoredState = RestoredState()) -> RaftCore {
        let configuration = Configuration(voters: [n1, n2, n3])
        return RaftCore(id: n1, configuration: configuration, restored: restored, mayFound: false, seed: 1)
    }

    @Test("P28: a server without data does not vote until all founders have none")
    func waits() {
        var core = newcomer()
        for _ in 0..<200 { core.tick() }
        let events = core.takeOutput().events
        #expect(core.role == .follower && core.term == .zero && events.contains(.foundersAwaited))
        core.hear(.preVoteRequest(last: position(9, 3)), from: n2, term: 3)
        core.hear(vote(position(9, 3)), from: n2, term: 4)
        core.hear(.termPassed, from: n2, term: 4)
        #expect(core.term == .zero && !core.hasOutput)
        core.foundersAgreed()
        core.hear(vote(.start), from: n2, term: 1)
        #expect(core.sync().late(to: n2) == [.voteResponse(granted: true)])
    }

    @Test("P28: a server without data joins when a leader contacts it")
    func hearsLeader() {
        var core = newcomer()
        core.hear(append(after: .start, terms: [3]), from: n2, term: 3)
        core.sync()
        #expect(!core.awaitsFounding && core.lastIndex.rawValue == 1)
    }

    @Test("P28: a completely damaged log does not count as empty")
    func damaged() {
        let disk = RestoredState(hardState: RaftHardState(term: Term(3)), lost: LogIndex(1)...LogIndex(5))
        #expect(newcomer().hasNoLog && !newcomer(disk).hasNoLog)
    }

    @Test("P28: a restarted server that has voted or has entries does not wait")
    func remembers() {
        #expect(!newcomer(RestoredState(hardState: RaftHardState(term: Term(1), vote: n2))).awaitsFounding)
        let disk = RestoredState(hardState: RaftHardState(term: Term(1)), entries: entries(terms: [1]))
        #expect(!newcomer(disk).awaitsFounding)
    }
}
