import Conclave
import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft
@testable import ConclaveSimulation

@Suite("Sending snapshots", .admitted(.computing)) struct SnapshotTransferTests {
    @Test("a follower catches up by snapshot even if the leader often takes new ones")
    func newerSnapshots() throws {
        let cluster = try CountingCluster.scripted { options in
            options.snapshotPolicy.entries = 20
            options.logTail = .none
            options.limits.snapshotChunkBytes = 64
        }
        let leader = try cluster.elect()
        let away = try #require(cluster.nodes.first { $0 != leader })
        let server = cluster.server(leader)
        let propose = { @Sendable (count: UInt8) in
            for number in 0..<count { server.propose([number], CommandCompletion<CountingReplica> { _ in }) }
        }
        cluster.isolate(away)
        for _ in 0..<2 {
            propose(50)
            try cluster.pass(.milliseconds(100))
        }
        let first = cluster.status(leader).snapshotIndex
        #expect(first > .zero)
        let pieces = Mutex(0)
        cluster.setFilter { message, _, _ in
            guard case .raft(let message) = message, case .installSnapshot = message.kind else { return true }
            // Enough entries for another snapshot each time. A transfer that started again each time would never end.
            let count = pieces.withLock { count in
                count += 1
                return count
            }
            if count < 100 { propose(25) }
            return count < 100
        }
        cluster.heal()
        try cluster.pass(.seconds(1))
        #expect(pieces.withLock { $0 } < 100)
        #expect(cluster.status(leader).snapshotIndex > first + 200)
        #expect(cluster.status(away).appliedIndex == cluster.status(leader).lastIndex)
    }

    /// Elects a leader that takes a snapshot of 100 commands, which an isolated server lacks.
    private func snapshotWithoutOne(
        _ cluster: CountingCluster
    ) throws -> (leader: NodeID, away: NodeID, disk: MemoryDisk) {
        let leader = try cluster.elect()
        let away = try #require(cluster.nodes.first { $0 != leader })
        cluster.isolate(away)
        for number in 0..<UInt8(100) {
            cluster.server(leader).propose([number], CommandCompletion<CountingReplica> { _ in })
        }
        try cluster.pass(.milliseconds(500))
        cluster.server(leader).takeSnapshot(AdminCompletion { _ in })
        try cluster.settle()
        return (leader, away, cluster.disk(leader))
    }

    @Test(
        "a leader notices a damaged snapshot when it sends it, and takes a new one",
        arguments: [0, 3] as [UInt8]
    )
    func rotten(writesSince: UInt8) throws {
        let log = ServerLog()
        let cluster = try CountingCluster.scripted(log: log) { options in
            options.snapshotPolicy.entries = 1_000
            options.logTail = .none
            options.limits.snapshotChunkBytes = 64
        }
        let (leader, away, disk) = try snapshotWithoutOne(cluster)
        let taken = cluster.status(leader).snapshotIndex
        #expect(taken > .zero && taken == cluster.status(leader).lastIndex)
        for number in 0..<writesSince {
            cluster.server(leader).propose([number], CommandCompletion<CountingReplica> { _ in })
        }
        try cluster.pass(.milliseconds(500))
        let file = try #require(try disk.list().first { $0.hasSuffix(".snap") })
        let sizeBytes = try #require(disk.contents(of: file)?.count)
        disk.flipBit(of: file, byte: sizeBytes / 2, bit: 3)

        let last = cluster.status(leader).lastIndex
        cluster.heal()
        try cluster.pass(.seconds(3))
        #expect(cluster.status(away).appliedIndex == last && cluster.status(leader).lastIndex == last)
        #expect(cluster.status(leader).role == .leader && cluster.status(leader).snapshotIndex == last)
        let told = log.events(leader).filter { if case .snapshotDamaged(taken, _) = $0 { true } else { false } }
        #expect(told.count == 1)
        let snapshots = try disk.list().filter { $0.contains("snapshot") }
        #expect(snapshots.count == 1 && (snapshots == [file]) == (writesSince == 0))
        let copy = disk.copy()
        let (reopened, recovered) = try WriteAheadLog.open(
            disk: copy,
            identity: LogIdentity(cluster: ClusterID(high: 1, low: 2), node: leader, incarnation: leader.rawValue),
            ifMissing: .refuse,
            options: RaftStorage.memory().logOptions
        )
        try reopened.snapshotFiles.read(try #require(recovered.snapshot)).verify()
        reopened.close()
    }

    @Test("replacing a damaged snapshot is retried and reported only at intervals")
    func notReplaced() throws {
        let log = ServerLog()
        let cluster = try CountingCluster.scripted(log: log) { options in
            options.snapshotPolicy.entries = 1_000
            options.logTail = .none
        }
        let (leader, away, disk) = try snapshotWithoutOne(cluster)
        let file = try #require(try disk.list().first { $0.hasSuffix(".snap") })
        disk.flipBit(of: file, byte: 100, bit: 3)
        let attempts = Mutex(0)
        disk.setFaults { operation, name, _ in
            guard operation == .create, name.contains("snapshot") else { return nil }
            attempts.withLock { $0 += 1 }
            return .noSpace
        }
        cluster.heal()
        try cluster.pass(.seconds(12))
        let told = log.events(leader).count { if case .snapshotDamaged = $0 { true } else { false } }
        #expect(told == 3 && attempts.withLock { $0 } == 3)
        #expect(cluster.status(away).appliedIndex < cluster.status(leader).lastIndex)
        disk.setFaults(nil)
        try cluster.pass(.seconds(6))
        #expect(cluster.status(away).appliedIndex == cluster.status(leader).lastIndex)
    }

    @Test("a complete snapshot of a former leader leaves no file behind")
    func unwanted() throws {
        let cluster = try CountingCluster.scripted { options in
            options.snapshotPolicy.entries = 20
            options.logTail = .none
        }
        let leader = try cluster.elect()
        let away = try #require(cluster.nodes.first { $0 != leader })
        let other = try #require(cluster.nodes.first { $0 != leader && $0 != away })
        cluster.isolate(away)
        for _ in 0..<2 {
            for number in 0..<UInt8(50) {
                cluster.server(leader).propose([number], CommandCompletion<CountingReplica> { _ in })
            }
            try cluster.pass(.milliseconds(100))
        }
        let whole = Mutex<RaftMessage?>(nil)
        cluster.setFilter { message, _, to in
            guard to == away, case .raft(let raft) = message, case .installSnapshot(let chunk) = raft.kind, chunk.isLast
            else { return true }
            whole.withLock { $0 = raft }
            return false
        }
        cluster.heal()
        try cluster.pass(.milliseconds(500))
        let message = try #require(whole.withLock { $0 })
        cluster.setFilter { _, _, _ in true }
        // In one batch: the piece is being stored when the term of its leader ends.
        let next = Term(cluster.status(away).term.rawValue + message.term.rawValue + 1)
        cluster.deliver(.raft(message), from: leader, to: away)
        let termPassed = RaftMessage(from: other, to: away, term: next, kind: .termPassed)
        cluster.deliver(.raft(termPassed), from: other, to: away)
        try cluster.settle()
        #expect(cluster.status(away).term == next && cluster.status(away).snapshotIndex == .zero)
        let left = try cluster.disk(away).list().filter { $0.contains("snapshot") }
        #expect(left == [])
    }
}
