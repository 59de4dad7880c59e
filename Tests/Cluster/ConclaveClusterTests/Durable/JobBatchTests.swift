import ConclaveRaft
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// One core and the real table, with a leader that may refuse batches.
private struct Rig {
    var log: JobMachine
    var core: JobRunnerCore
    var refusal: (JobBatch) -> RaftError? = { _ in nil }
    var reserveBytes = 0
    private(set) var warnings: [String] = []

    init(_ options: JobOptions = JobOptions(), jobBytes: [Int], version: StoredVersion = .automatic) throws {
        log = try JobMachine()
        try log.apply(.upkeep(version: version))
        let process = ServerProcess(server: NodeID(2), process: 2)
        core = JobRunnerCore(try ClusterName(JobMachine.kind), options, process, LeaseTimes(lease: 1_000_000_000))
        core.followLease(until: .max, at: 0)
        for (key, count) in jobBytes.enumerated() {
            try log.commit(
                "s",
                [.startJob(StoredJob(JobMachine.id("\(key)"), bytes: Array(repeating: 1, count: count)))]
            )
        }
    }

    var tokens: [UInt64] { core.works.keys.sorted() }

    var keys: [String] { log.jobs.records.values.flatMap(\.keys).map(\.text).sorted() }

    /// Lets three seconds pass.
    mutating func run() throws {
        for _ in 0..<30 {
            log.now += 100_000
            let time = log.now
            let reserveBytes = reserveBytes
            let kind = try ClusterName(JobMachine.kind)
            let update = JobUpdate(kind, core.process, keys: nil, log.machine.durable, log.machine.state.ownership)
            core.follow(update, members: MemberStatus())
            core.tick(at: time.nanoseconds)
            core.flush(at: time.nanoseconds, logTime: time, reserveBytes: reserveBytes)
            var effects: [JobRunnerCore.Effect] = []
            core.takeEffects(into: &effects)
            for effect in effects {
                switch effect {
                case .propose(let batch):
                    let result = try refusal(batch).map(Result.failure) ?? .success(log.apply(.jobs(batch)))
                    core.proposed(batch.sequence, result, at: time.nanoseconds)
                case .log(.valuesWait): warnings.append("space")
                default: break
                }
            }
        }
    }
}

@Suite(.admitted(.realTime)) struct JobBatchTests {
    @Test("retries that avoid different servers together get every second turn", .proves("job-6"))
    func retriesShareTurn() throws {
        var log = try Rig(jobBytes: Array(repeating: 1, count: 60)).log
        var running: [JobRecord] { log.jobs.records.values.flatMap(\.values).filter { $0.claim != nil } }
        try log.report(from: NodeID(3), slots: 0)
        for server in [NodeID(1), NodeID(2)] {
            try log.report(from: server, slots: 8)
            let reports = running.map { record in
                var report = JobReport(
                    key: record.job.id.key,
                    token: record.claim?.token ?? 0,
                    result: .failed([1], .retry(after: 1000))
                )
                report.ending = .failed
                return report
            }
            try log.report(from: server, slots: 0, reports)
        }
        log.now += 1000
        try log.report(from: NodeID(3), slots: 12)
        #expect(running.count == 12)
        #expect(running.count { $0.failures > 0 } == 6)
    }

    @Test("the jobs of an older table wait for its upgrade, and then run", arguments: [false, true])
    func olderTable(hasRate: Bool) throws {
        var rig = try Rig(
            hasRate ? JobOptions(rate: JobRate(10, per: .seconds(1))) : JobOptions(),
            jobBytes: [1, 1],
            version: .v2
        )
        try rig.run()
        #expect(rig.tokens.isEmpty)
        #expect(rig.log.snapshot.first == 4 && rig.log.commands.allSatisfy { $0[0] <= 2 })
        try rig.log.apply(.upkeep(version: .automatic))
        try rig.run()
        #expect(rig.log.snapshot.first == 7 && rig.log.jobs.kinds.values.flatMap(\.running.values) == [2])
        for token in rig.tokens { rig.core.ended(token, .returned([1])) }
        try rig.run()
        #expect(rig.keys.isEmpty)
    }

    @Test("a dropped checkpoint is no progress", .proves("job-12"))
    func droppedCheckpoint() throws {
        var rig = try Rig(jobBytes: [1])
        rig.refusal = { ClusterMachine.freesSpace(DurableCommand.jobs($0).encoded) ? nil : .outOfMemory }
        try rig.run()
        for _ in 0..<3 {
            let token = try #require(rig.tokens.first)
            rig.core.saved(Array(repeating: 0, count: 10_000), by: token, at: 0)
            rig.core.ended(token, .threw(ClusterError.noMajority))
            try rig.run()
        }
        #expect(try rig.log.jobs[JobMachine.id("0")]?.history.lastEnding == .failed)
        #expect(rig.tokens.isEmpty, "the third delay is above 3 s")
    }

    @Test("work that starts over and fails at the same checkpoint backs off", .proves("job-12"))
    func startsOver() throws {
        var rig = try Rig(jobBytes: [1])
        try rig.run()
        for _ in 0..<3 {
            let token = try #require(rig.tokens.first)
            rig.core.saved([10], by: token, at: 0)
            try rig.run()
            rig.core.saved([20], by: token, at: 0)
            rig.core.ended(token, .threw(ClusterError.noMajority))
            try rig.run()
        }
        #expect(rig.tokens.isEmpty, "the third delay is above 3 s")
    }

    @Test("a full cluster takes values that free memory, and others from its reserve", .proves("job-14"))
    func fullMemory() throws {
        var rig = try Rig(jobBytes: [20_000, 10])
        rig.refusal = { ClusterMachine.freesSpace(DurableCommand.jobs($0).encoded) ? nil : .outOfMemory }
        try rig.run()
        for token in rig.tokens { rig.core.ended(token, .returned(Array(repeating: 0, count: 10_000))) }
        try rig.run()
        #expect(rig.keys == ["1"] && rig.warnings == ["space"])
        let steps: [CommitStep] = [.cancelJob(try JobMachine.id("1")), .save(StoredState(version: 0, bytes: [1]))]
        #expect(
            try !rig.log.machine.durable.grows(Commit(actor: ActorKey(kind: "k", key: "s"), epoch: 1, steps: steps))
        )
        let name = try ClusterName("t")
        let timer = CommitStep.startTimer(name, delay: 1_000_000, interval: 0, [1, 2, 3])
        try rig.log.commit("s", [timer])
        for restart in [[], [timer]] {
            let commit = Commit(
                actor: try ActorKey(kind: "k", key: "s"),
                epoch: 1,
                steps: [.cancelTimer(name), steps[1]] + restart
            )
            #expect(rig.log.machine.durable.grows(commit) == !restart.isEmpty)
        }
        rig.reserveBytes = 10_000
        try rig.run()
        #expect(rig.keys.isEmpty)
    }
}

/// Data format 6 has the endings of attempts, and rates.
@Suite(.admitted(.realTime)) struct StoredEndingTests {
    /// The first line is a snapshot, and the others are the commands that lead to it. All are in Base64.
    private let file = repositoryRoot.appending(path: "Tests/Releases/format-6-endings.txt")
    private let rate = JobRate(10, per: .seconds(1))

    private func record() throws {
        var options = JobOptions(rate: rate)
        options.backoff = RestartBackoff(.seconds(100), upTo: .seconds(100))
        var rig = try Rig(options, jobBytes: [1, 1, 1])
        try rig.run()
        let tokens = rig.tokens
        rig.core.ended(tokens[0], .threw(JobRetry("busy", after: .seconds(100))))
        rig.core.cancel(tokens[1], for: .timeout)
        rig.core.overdue(tokens[1])
        try rig.run()
        let lines = ([rig.log.snapshot] + rig.log.commands).map { Data($0).base64EncodedString() + "\n" }
        try lines.joined().write(to: file, atomically: true, encoding: .utf8)
    }

    @Test("the stored snapshot and the stored log give the same endings and rate", arguments: [true, false])
    func opens(fromSnapshot: Bool) throws {
        if !FileManager.default.fileExists(atPath: file.path) {
            try record()
            Issue.record("the file was missing, and has been recorded")
        }
        let text = try String(contentsOf: file, encoding: .utf8)
        let lines = try text.split(separator: "\n").map { [UInt8](try #require(Data(base64Encoded: String($0)))) }
        var log = try JobMachine()
        log.machine = ClusterMachine()
        if fromSnapshot { try log.restore(lines[0]) } else { for command in lines[1...] { try log.apply(command) } }
        let histories = try (0..<3).compactMap { try log.jobs[JobMachine.id("\($0)")]?.history }
        #expect(histories.map(\.lastEnding) == [.askedToWait, .hung, nil])
        #expect(histories.map(\.excusedFailures) == [1, 0, 0] && histories.map(\.hungOn) == [[], [2], []])
        #expect(log.jobs.kinds.values.flatMap(\.runners.values).map(\.pace) == [rate.pace])
        #expect(log.jobs.pacedAt.count == 1 && log.snapshot == lines[0])
    }
}
