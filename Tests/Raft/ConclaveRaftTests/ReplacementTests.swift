import Conclave
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveRaft

@Suite("Replacing a server under its id", .admitted(.realTime), .timeLimit(.minutes(2)))
struct ReplacementTests {
    private typealias Cluster = TestCluster<CountingMachine>

    private let one = NodeID(1)
    private let two = NodeID(2)
    private let three = NodeID(3)

    private func add(_ id: NodeID, through member: NodeID, _ cluster: Cluster) async throws {
        let record = MemberRecord(id, peerAddress: cluster.peerAddress(id), isToBePromoted: true)
        try #require(await cluster.insist(.add(record), on: member) == nil)
    }

    private func join(_ id: NodeID, through member: NodeID, _ cluster: Cluster) async throws {
        try cluster.start(id, joins: true)
        try await add(id, through: member, cluster)
        await cluster.board.wait { $0.standings[id] == .voter }
    }

    private func lose(_ id: NodeID, through member: NodeID, _ cluster: Cluster) async throws {
        await cluster.stop(id)
        cluster.wipe(id)
        try #require(await cluster.insist(.remove(id), on: member) == nil)
    }

    @Test("P43: a replacement joins at a new address")
    func newAddress() async throws {
        let cluster = try await Cluster.overTCP(3)
        let leader = await cluster.settledLeader()
        let lost = try #require(cluster.ids.first { $0 != leader })
        #expect(await cluster.count(7, on: leader) == 1)
        try await lose(lost, through: leader, cluster)
        try cluster.move(lost)
        try await join(lost, through: leader, cluster)
        #expect(await cluster.awaitRead(7, on: lost) == 1)
        await cluster.shutdown()
    }

    @Test(
        "P43: a server that has missed a replacement follows it",
        arguments: testSize(quick: [true], full: [false, true])
    )
    func replacedLeader(moves: Bool) async throws {
        let cluster = try await Cluster.overTCP(5)
        let leader = await cluster.settledLeader()
        let others = cluster.ids.filter { $0 != leader }
        let away = others[0]
        let replaced = others[1]
        await cluster.stop(away)
        try await lose(replaced, through: leader, cluster)
        if moves { try cluster.move(replaced) }
        try await join(replaced, through: leader, cluster)
        try #require(await cluster.insist(.transferLeadership(to: replaced), on: leader) == nil)
        #expect(await cluster.count(7, on: replaced) == 1)
        try cluster.start(away)
        await cluster.board.wait { $0.leaders[away] != nil }
        #expect(await cluster.awaitRead(7, on: away) == 1)
        await cluster.shutdown()
    }

    @Test("P43: a joiner that restarts with the founder's options founds no cluster")
    func foundersOptions() async throws {
        let cluster = try Cluster(1, starting: 0)
        try cluster.start(one, joins: true)
        let heartbeat = AppendEntries(
            previous: .start,
            entries: [],
            leaderCommit: .zero,
            readRound: .zero,
            session: .zero
        )
        let message = RaftMessage(from: two, to: one, term: Term(3), kind: .appendEntries(heartbeat))
        // The server hears a leader, and stores its term, but gets no entry.
        while try cluster.storedTerm(of: one) == .zero {
            try Task.checkCancellation()
            cluster.network.deliver(.raft(message), from: two, to: one)
            await Task.yield()
        }
        await cluster.stop(one)
        cluster.disks[one]?.crash { _ in false }
        try cluster.start(one)
        await cluster.board.wait { [one] in $0.standings[one] != nil }
        #expect(cluster.status(one).standing == .waiting)
        await cluster.shutdown()
    }

    @Test("P43: a joiner gets the vote of a founder that has never run")
    func joiningFounder() async throws {
        let cluster = try Cluster(
            founders: 3,
            starting: 2,
            links: .tcp,
            program: { Cluster.Program(CountingMachine()) }
        ) {
            $0.isNewCluster = !$0.founders.voters.isEmpty
            $0.options.tick = .milliseconds(40)
        }
        let leader = await cluster.leader(among: [one, two])
        #expect(await cluster.count(7, on: leader) == 1)
        try cluster.start(three, joins: true)
        await cluster.board.wait { [three] in $0.standings[three] == .voter }
        #expect(await cluster.awaitRead(7, on: three) == 1)
        await cluster.shutdown()
    }

    @Test("a directory that was started to join, and never added, can still found a cluster")
    func neverAdded() async throws {
        let cluster = try Cluster(1, starting: 0)
        try cluster.start(one, joins: true)
        await cluster.stop(one)
        try cluster.start(one)
        #expect(await cluster.leader() == one)
        await cluster.shutdown()
    }

    @Test("P34: a founder is repaired although its intact entries list no other voter")
    func damagedFounder() async throws {
        let marked: [UInt8] = [9, 0xd0, 0x0d, 0xfe, 0xed, 0xfa, 0xce, 0x5e]
        let cluster = try await Cluster.overTCP(1)
        #expect(await cluster.propose(marked, on: one) == .success(1))
        for id in [two, three] { try await join(id, through: one, cluster) }
        await cluster.stop(one)
        cluster.damage(one, at: marked)
        try cluster.start(one)
        await cluster.board.wait { [one] in $0.repaired.contains(one) }
        #expect(await cluster.awaitRead(9, on: one) == 1)
        await cluster.shutdown()
    }

    @Test("a removed joiner learns of its removal again if its snapshot does not name it")
    func removedBeforeSnapshot() async throws {
        let cluster = try await Cluster.overTCP(1)
        try await join(two, through: one, cluster)
        try #require(await cluster.insist(.remove(two), on: one) == nil)
        await cluster.board.wait { [two] in $0.standings[two] == .removed }
        try await cluster.node(two).takeSnapshot()
        await cluster.stop(two)
        try cluster.start(two, joins: true)
        await cluster.board.wait { [two] in $0.standings[two] == .removed }
        await cluster.shutdown()
    }

    // Otherwise two servers that refuse each other dial in turns, without a pause.
    @Test("a connection from a replaced directory does not make the link dial again")
    func noEarlyDial() throws {
        let wakes = Guarded(0)
        let connections = ConnectionsFromPeers(
            own: Handshake(cluster: 1, node: one, incarnation: 1),
            expected: .anyBut(one),
            sink: CollectingSink(refusesInbound: false),
            census: LinkCensus(),
            refusals: nil,
            onEvent: { _ in },
            onPeer: { _, _ in wakes.withLock { $0 += 1 } }
        )
        for (incarnation, expected) in [(HandshakeTests.strangeIncarnation, 0), (2, 1)] {
            let handshake = Handshake(cluster: 1, node: two, incarnation: incarnation)
            _ = try connections.accept(handshake.greeting().introduction, isEncrypted: false)
            #expect(wakes.withLock { $0 } == expected)
        }
    }

    @Test("a learner that never starts does not keep a later one from its vote")
    func absentLearner() async throws {
        let cluster = try await Cluster.overTCP(1)
        try await add(two, through: one, cluster)
        try await join(three, through: one, cluster)
        #expect(cluster.status(three).learners == [two])
        await cluster.shutdown()
    }
}
