import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct KeyHistoryTests {
    private static let save = CommitStep.save(StoredState(version: 0, bytes: [1]))

    private func turnAt(_ key: String, _ log: JobMachine) throws -> Microseconds? {
        try log.machine.durable.state(of: ActorKey(kind: "k", key: key))?.turnAt
    }

    private func error(_ key: String, _ log: JobMachine) throws -> [UInt8]? {
        try log.machine.durable.history.lastError(of: ActorKey(kind: "k", key: key))?.reason
    }

    private func expectSameAfterSnapshot(_ log: JobMachine) throws {
        var copy = try JobMachine()
        try copy.restore(log.snapshot)
        #expect(copy.snapshot == log.snapshot && copy.machine.memoryBytes == log.machine.memoryBytes)
    }

    @Test("a turn that changes or sends something sets the time, and no other does", .proves("durable-25"))
    func turns() throws {
        var log = try JobMachine()
        let job = StoredJob(try JobMachine.id("j"), bytes: [1])
        let cases: [(step: CommitStep, counts: Bool)] = [
            (Self.save, true), (.remember(try ClusterName("1"), answer: [1]), false), (.recordError([1]), false),
            (.send(try ActorKey(kind: "k", key: "b"), [1]), true), (.postpone(9, failures: 1, pause: 1), false),
            (.consume(9), true), (.setAside(9, reason: [1]), false), (.startJob(job), true), (.attempt(9), false),
        ]
        var expected: Microseconds = 0
        for (step, counts) in cases {
            log.now += 1000
            try log.commit("a", [step])
            if counts { expected = log.now }
            #expect(try turnAt("a", log) == expected, "\(step)")
        }
        try expectSameAfterSnapshot(log)
    }

    @Test("nothing is recorded before table version 2", .proves("durable-25"))
    func upgrade() throws {
        var log = try JobMachine(hasJobRecords: false)
        for key in ["a", "b"] { try log.commit(key, [Self.save, .consume(9)]) }
        #expect(try turnAt("a", log) == 0 && log.machine.durable.history.beganAt == 0)
        log.now += 5
        try log.apply(.upkeep())
        log.now += 5
        try log.commit("b", [.consume(9)])
        try expectSameAfterSnapshot(log)
        try log.restore(log.snapshot)
        #expect(try turnAt("a", log) == 0 && turnAt("b", log) == log.now)
        #expect(log.machine.durable.history.beganAt == log.now - 5)
    }

    @Test("an error outlasts later turns, and leaves with its key")
    func errors() throws {
        var log = try JobMachine()
        try log.commit("a", [.recordError([1])])
        #expect(log.machine.memoryBytes == 0)
        try log.commit(
            "a",
            [Self.save, .recordError([1]), .recordError([2]), .send(ActorKey(kind: "k", key: "b"), [1])]
        )
        let item = log.machine.durable.counter
        try log.commit("a", [Self.save])
        try log.commit("b", [.postpone(item, failures: 1, pause: 0), .recordError([3])])
        #expect(try error("a", log) == [2] && error("b", log) == [3])
        try expectSameAfterSnapshot(log)
        try log.commit("a", [.delete])
        try log.commit("b", [.consume(item)])
        #expect(!log.machine.durable.history.hasErrors && log.machine.memoryBytes == 0)
    }

    @Test("a shard keeps the errors of the keys that have failed last")
    func errorLimit() throws {
        var table = try JobMachine().machine.durable
        let shard = try ActorKey(kind: "k", key: "a").shard
        let actors = try (0...KeyHistory.errorsOfShard).map { ActorKey(try ClusterName("\($0)"), in: shard) }
        for actor in actors.dropLast() + [actors[0], actors[actors.count - 1]] {
            table.setState(StoredState(version: 0, bytes: []), of: actor)
            table.recordError([1], of: actor, at: 1)
        }
        #expect(actors.filter { table.history.lastError(of: $0) == nil } == [actors[1]])
    }

    @Test("a starter's jobs are found in pages, also those that have outlived its deletion")
    func jobsOfStarter() throws {
        var log = try JobMachine()
        func start(_ keys: Range<Int>, by starter: String) throws {
            try log.commit(starter, keys.map { .startJob(StoredJob(try JobMachine.id("\($0)"), bytes: [1])) })
        }
        try start(0..<300, by: "a")
        try log.commit("a", [.delete])
        try start(300..<600, by: "b")
        try start(600..<900, by: "a")
        let starter = try ActorKey(kind: "k", key: "a")
        let first = log.jobs.started(by: starter, after: 0, limit: 400)
        let second = log.jobs.started(by: starter, after: first.records[399].job.number, limit: 400)
        #expect(first.total == 600 && second.total == 600)
        #expect((first.records + second.records).map { Int($0.job.id.key.text) } == Array(0..<300) + Array(600..<900))
    }

    @Test("a call that keeps failing in the same way stores its error once a second")
    func repeatedErrors() throws {
        var errors = RepeatedErrors()
        let calls: [(key: String, reason: UInt8, time: Nanoseconds)] = [
            ("a", 1, 0), ("a", 1, 5), ("b", 1, 6), ("a", 2, 7), ("a", 2, 999_999_999), ("a", 2, 1_000_000_000),
        ]
        let stored = try calls.map { errors.isNew([$0.reason], of: try ActorKey(kind: "k", key: $0.key), at: $0.time) }
        #expect(stored == [true, false, true, true, false, true])
    }
}
