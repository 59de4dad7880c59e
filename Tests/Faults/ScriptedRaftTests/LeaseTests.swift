import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

/// Leases must stay safe if the process is paused between two reads of the clock.
@Suite("Leases", .admitted(.computing)) struct LeaseTests {
    private func cluster() throws -> CountingCluster {
        try CountingCluster.scripted { $0.timing.leaseDriftPercent = 10 }
    }

    @Test("P24: a leader without connections answers reads only until its lease expires")
    func answers() throws {
        let cluster = try cluster()
        let leader = try cluster.elect()
        try cluster.pass(.milliseconds(300))
        cluster.isolate(leader)
        let early = cluster.read(1, on: leader)
        try cluster.settle()
        #expect(early.value == .success(0))
        try cluster.pass(.milliseconds(240))
        let late = cluster.read(1, on: leader)
        try cluster.pass(.milliseconds(50))
        #expect(late.value == nil && cluster.status(leader).role == .leader)
        try cluster.pass(.milliseconds(600))
        #expect(late.value == .failure(.noLeader))
    }

    @Test("P24: a leader that is paused before a read does not use an expired lease")
    func pausedLeader() throws {
        let cluster = try cluster()
        let leader = try cluster.elect()
        try cluster.pass(.milliseconds(300))
        cluster.isolate(leader)
        let read = cluster.read(1, on: leader)
        // The clock is read when the query arrives. The next time it is read is ten seconds later.
        cluster.pauseWithinBatch(leader, for: .seconds(10))
        cluster.runReadyActors()
        #expect(read.value == nil)
        try cluster.pass(.milliseconds(10))
        #expect(read.value == .failure(.noLeader))
    }

    @Test("P24: after a pause, a follower's promise starts when it received the message")
    func pausedFollower() throws {
        let cluster = try cluster()
        let leader = try cluster.elect()
        try cluster.pass(.milliseconds(300))
        let follower = cluster.nodes.first { $0 != leader }!
        let other = cluster.nodes.last { $0 != leader }!
        // Both wait in the mailbox: the first opens the batch, then comes the pause, then the leader's message.
        let term = cluster.status(leader).term
        let last = LogPosition(index: cluster.status(leader).lastIndex, term: term)
        func heartbeat() -> WireMessage {
            let append = AppendEntries(
                previous: last,
                entries: [],
                leaderCommit: last.index,
                readRound: .zero,
                session: .zero
            )
            return .raft(RaftMessage(from: leader, to: follower, term: term, kind: .appendEntries(append)))
        }
        cluster.deliver(heartbeat(), from: leader, to: follower)
        cluster.pauseWithinBatch(follower, for: .milliseconds(200))
        cluster.deliver(heartbeat(), from: leader, to: follower)
        try cluster.settle()
        // The promise lasts 300 ms after the pause. After 200 ms, a candidate asks for a vote.
        cluster.machine(of: follower).jumpClock(by: .milliseconds(200))
        let request = RaftMessage(
            from: other,
            to: follower,
            term: term.next,
            kind: .voteRequest(last: last, isTransfer: false)
        )
        cluster.deliver(.raft(request), from: other, to: follower)
        try cluster.settle()
        #expect(cluster.status(follower).term == term)
        cluster.machine(of: follower).jumpClock(by: .milliseconds(120))
        cluster.deliver(.raft(request), from: other, to: follower)
        try cluster.settle()
        #expect(cluster.status(follower).term == term.next)
    }
}
