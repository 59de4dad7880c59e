import ConclaveTestSupport
import Testing

@testable import RaftCore

@Suite(.admitted(.computing)) struct ThinLinkRuleTests {
    /// A leader whose no-op is committed. Server 2 has acknowledged it, and server 3 has not answered.
    private static func leader() -> RaftCore {
        var limits = RaftLimits()
        limits.bulkBytes = 100
        var core = RaftCore.lone(limits: limits)
        core.win()
        core.hear(accepted(1), from: n2)
        core.sync()
        _ = core.propose([UInt8](repeating: 0, count: 100))
        core.sync()
        return core
    }

    @Test("a heartbeat overtakes entries only if it names an acknowledged one")
    func heartbeats() {
        var core = Self.leader()
        for _ in 0..<core.timing.heartbeatTicks { core.tick() }
        var named: [Bool: LogIndex] = [:]
        for message in core.sync().messages where message.to == n2 {
            if case .appendEntries(let append) = message.kind { named[message.mayOvertake] = append.previous.index }
        }
        #expect(named == [true: LogIndex(1), false: LogIndex(2)])
    }

    @Test("a probe carries no bulk")
    func probe() {
        var core = Self.leader()
        core.suspectLoss(byPeerAt: 0)
        let entries = core.sync().early(to: n2).compactMap { kind -> Int? in
            if case .appendEntries(let append) = kind { append.entries.count } else { nil }
        }
        #expect(entries == [0])
    }

    @Test("moving bytes keep a leader in office, but confirm no read")
    func leaderContact() {
        var core = Self.leader()
        core.read(ReadID(1))
        for _ in 0..<100 {
            core.bytesDelivered(to: n2)
            core.tick()
            #expect(core.sync().readsReady.isEmpty)
        }
        #expect(core.role == .leader)
    }

    @Test("only bytes from its leader keep a follower from campaigning")
    func followerContact() {
        var core = RaftCore.lone(term: 1)
        core.hear(append(after: .start), from: n2)
        for _ in 0..<100 {
            core.bytesArrived(from: n2)
            core.tick()
        }
        #expect(core.leader == n2)
        for _ in 0..<core.timing.electionTicks.upperBound {
            core.bytesArrived(from: n3)
            core.bytesDelivered(to: n2)
            core.tick()
        }
        #expect(core.role == .preCandidate)
    }
}
