import Conclave
import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Snapshots", .admitted(.realTime), .timeLimit(.minutes(1)))
struct SnapshotTests {
    /// A cluster that takes a snapshot every hundred entries and keeps nearly no older entries.
    private static func cluster(_ count: Int) throws -> TestCluster<CountingMachine> {
        try TestCluster(count) { options in
            options.snapshotPolicy.entries = 100
            options.logTail.entries = 10
            options.logTail.bytes = 0
            options.limits.snapshotChunkBytes = 64
        }
    }

    private static func propose(_ count: Int, _ number: UInt8, on id: NodeID, _ cluster: TestCluster<CountingMachine>)
        async
    {
        for _ in 0..<count {
            guard case .success = await cluster.insist({ await cluster.propose(number, on: id) }) else {
                Issue.record("a command failed")
                return
            }
        }
    }

    @Test("a server resumes from its snapshot and later log entries, with its sessions")
    func restart() async throws {
        let cluster = try Self.cluster(1)
        let id = await cluster.leader()
        let session = await cluster.registerSession()
        let label = SessionCommand(session: session, sequence: 1, firstUnanswered: 1)
        #expect(await cluster.propose(label, 3, on: id) == .success(1))
        await Self.propose(450, 7, on: id, cluster)
        await cluster.stop(id)
        let files = try cluster.disks[id]?.list() ?? []
        #expect(files.contains { $0.contains("snapshot") }, "\(files)")
        try cluster.start(id)
        #expect(await cluster.insist { await cluster.read(7, on: id) } == .success(450))
        // This command was applied before the restart and is in the snapshot.
        #expect(await cluster.insist { await cluster.propose(label, 3, on: id) } == .success(1))
        #expect(await cluster.insist { await cluster.read(3, on: id) } == .success(1))
        await cluster.shutdown()
    }

    @Test("a follower that is far behind catches up by snapshot during writes")
    func catchUp() async throws {
        let cluster = try Self.cluster(3)
        let leader = await cluster.leader()
        let away = try #require(cluster.ids.first { $0 != leader })
        let rest = cluster.ids.filter { $0 != away }
        await cluster.stop(away)
        await Self.propose(500, 7, on: leader, cluster)
        try cluster.start(away)
        await Self.propose(300, 7, on: await cluster.leader(among: rest), cluster)
        #expect(await cluster.insist { await cluster.read(7, on: away) } == .success(800))
        await cluster.stop(away)
        try cluster.start(away)
        #expect(await cluster.insist { await cluster.read(7, on: away) } == .success(800))
        await cluster.shutdown()
    }

    @Test("a follower with more bytes than the leader's replaced snapshot file starts again")
    func shorterFile() {
        let info = SnapshotInfo(position: LogPosition(index: LogIndex(5), term: Term(1)), sizeBytes: 300, checksum: 7)
        let stream = SnapshotStream(info)
        let read = { (_: Int, count: Int) in [UInt8](repeating: 1, count: count) }
        let first = stream.chunk(at: 0, upTo: 100, read)
        let last = stream.chunk(at: 300, upTo: 100, read)
        let beyond = stream.chunk(at: 400, upTo: 100, read)
        #expect(first.bytes.count == 100 && !first.isLast)
        #expect(last.bytes.count == 12 && last.isLast)
        #expect(beyond.bytes.isEmpty && beyond.isLast)
    }

    @Test("entries are not applied before a second snapshot that follows the first")
    func twoSnapshots() async throws {
        let (log, _) = try WriteAheadLog.open(
            disk: MemoryDisk(location: "disk"),
            identity: LogIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(1), incarnation: 3),
            ifMissing: .create,
            options: RaftStorage.memory().logOptions
        )
        try log.append(hardState: RaftHardState(term: Term(1)))
        let members = Configuration(voters: [NodeID(1)])
        let second = try log.snapshotFiles.write(at: LogPosition(index: LogIndex(9), term: Term(1)))
            .finish(configuration: members.encoded(), sessions: SessionTable().encoded())
        try log.adopt(second, replacingLog: true)
        let first = SnapshotInfo(position: LogPosition(index: LogIndex(5), term: Term(1)), sizeBytes: 0, checksum: 0)

        let system = ActorSystem("applier", workers: 2)
        let files = log.snapshotFiles
        let status = StatusCache(RaftStatus(id: NodeID(1), configuration: members))
        let keeper = try system.spawn { SnapshotService(files, current: nil) }
        let applier = try system.spawn {
            Applier(
                AppliedState(machine: CountingMachine(), configuration: members),
                fresh: CountingMachine(),
                files: files,
                snapshots: keeper,
                status: status
            )
        }
        let apply = { (index: UInt64, completion: Completion?) in
            let entry = LogEntry(term: Term(1), index: LogIndex(index), kind: .noop, payload: [])
            applier.send(.apply([entry], completions: [completion], reportsTo: nil))
        }
        let outcome = Mutex<Result<Int, RaftError>?>(nil)
        applier.send(.awaitRestore)
        apply(6, CommandCompletion<CountingMachine> { result in outcome.withLock { $0 = result } })
        applier.send(.awaitRestore)
        // A query times out even while the disk installs a snapshot.
        let expired = await withCheckedContinuation { continuation in
            let query = QueryCompletion<CountingMachine>(1) { continuation.resume(returning: $0) }
            applier.send(.read([query], at: LogIndex(9), deadline: 1))
            applier.send(.expireReads(now: 1))
        }
        #expect(expired == .failure(.noLeader))
        applier.send(.restore(first))
        applier.send(.restore(second.info))
        apply(10, nil)
        let answer = await withCheckedContinuation { continuation in
            let query = QueryCompletion<CountingMachine>(1) { continuation.resume(returning: $0) }
            applier.send(.read([query], at: LogIndex(10), deadline: .max))
        }
        #expect(answer == .success(0) && status.appliedIndex == LogIndex(10))
        #expect(outcome.withLock { $0 } == .failure(.unknown(.snapshotReceived)))
        await system.shutdown()
        log.close()
    }
}
