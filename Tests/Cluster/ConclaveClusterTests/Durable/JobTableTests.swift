import ConclaveRaft
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

extension TestRandom {
    fileprivate mutating func number(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &self) }
}

/// A machine with three members, of which the first hosts the starters.
struct JobMachine {
    static let kind = "conclave.job/errand"

    var machine: ClusterMachine
    var now: Microseconds = 1_000_000
    private(set) var commands: [[UInt8]] = []

    init(hasJobRecords: Bool = true, requestIDLifetime: Duration? = nil, inboxLimit: Int = 4) throws {
        var options = ActorClusterOptions(directory: "", isNewCluster: true).with(inboxLimit: inboxLimit)
        options.requestIDLifetime = requestIDLifetime
        machine = ClusterMachine(options)
        for server in 1...3 { try join(server, process: UInt64(server)) }
        try apply(.host(ClusterName("k"), memberEpoch: 1, KindFields(version: 0, digests: [1])))
        if hasJobRecords { try apply(.upkeep()) }
    }

    var jobs: JobTable { machine.durable.jobs }

    var snapshot: [UInt8] {
        var bytes: [UInt8] = []
        try? machine.writeSnapshot { bytes += $0 }
        return bytes
    }

    static func id(_ key: String) throws -> ActorKey { try ActorKey(kind: kind, key: key) }

    mutating func restore(_ bytes: [UInt8]) throws { try machine.restoreSnapshot { try bytes.withUnsafeBytes($0) } }

    mutating func join(_ server: Int, process: UInt64) throws {
        try apply(
            ClusterCommand.join(NodeID(UInt64(server)), process: process, leaseNanoseconds: 1_000_000_000).encoded
        )
    }

    @discardableResult
    mutating func apply(_ command: DurableCommand) throws -> ClusterAnswer {
        var bytes = command.encoded
        bytes.withUnsafeMutableBytes { DurableCommand.stamp($0) { now.count } }
        return try apply(bytes)
    }

    /// From a leader whose log time is `now`.
    mutating func upkeep(freesBytes: Int = 0, timeOfDay: Microseconds) throws {
        var bytes = DurableCommand.upkeep(freesBytes: freesBytes).encoded
        bytes.withUnsafeMutableBytes {
            DurableCommand.stamp($0, timeOfDay: timeOfDay) { now.count | LogTime.steadyFlag }
        }
        try apply(bytes)
    }

    @discardableResult
    mutating func apply(_ command: [UInt8]) throws -> ClusterAnswer {
        commands.append(command)
        defer { machine.batchEnded() }
        return try machine.apply(command[...], wantsResponse: true)
    }

    @discardableResult
    mutating func commit(_ key: String, of kind: String = "k", _ steps: [CommitStep], afterSends: UInt64? = nil) throws
        -> ClusterAnswer
    {
        var commits = FieldWriter()
        let actor = try ActorKey(kind: kind, key: key)
        let epoch = max(machine.durable.map[actor.shard].epoch, 1)
        commits.put(Commit(actor: actor, epoch: epoch, steps: steps, afterSends: afterSends))
        var batch = CommitBatch(memberEpoch: 1, lane: 0, sequence: UInt64(commands.count), commits: commits.bytes[...])
        batch.version = machine.durable.map.version
        return try apply(.commit(batch))
    }

    mutating func report(from server: NodeID, slots: Int?, _ reports: [JobReport] = []) throws {
        guard let runner = machine.state.ownership.membership(of: server)?.holder else { return }
        let sequence = UInt64(commands.count)
        try apply(
            .jobs(
                JobBatch(
                    kind: ClusterName(Self.kind),
                    runner: runner,
                    sequence: sequence,
                    slots: slots,
                    reports: reports,
                    version: machine.durable.map.version,
                    pace: slots == 2 && server == NodeID(3) ? JobRateLimiter(interval: 900_000, slack: 1000) : nil,
                    hungAttempts: Dictionary(reports.map { ($0.key, $0.ending == .hung ? 1 : 0) }) { $1 }
                )
            )
        )
    }
}

@Suite(.admitted(.computing)) struct JobTableTests {
    /// Applies one command of any sort. Returns the outcomes that a starter has consumed.
    private static func step(_ log: inout JobMachine, _ random: inout TestRandom, started: inout Int) throws
        -> [Int]
    {
        if started == 25 { try log.apply(.upkeep(version: .v3)) }
        let starter = "s\(random.number(1...3))"
        let server = random.number(1...3)
        let records = log.jobs.records.values.flatMap(\.values).sorted { $0.job.number < $1.job.number }
        log.now += Microseconds(count: UInt64(random.number(0...600_000)))
        switch random.number(1...20) {
        case 1...4:
            started += 1
            let cancellation = random.number(1...2) == 1 ? [UInt8(started)] : []
            let job = StoredJob(try JobMachine.id("\(started)"), bytes: [UInt8(started)], cancellation: cancellation)
            try log.commit(starter, [.startJob(job)])
        case 5: if let id = records.randomElement(using: &random)?.job.id { try log.commit(starter, [.cancelJob(id)]) }
        case 6: try log.commit(starter, random.number(1...3) == 1 ? [.cancelOwnJobs, .delete] : [.delete])
        case 7:
            if let id = records.randomElement(using: &random)?.job.id { try log.apply(.intervene(.retry, inJob: id)) }
        case 8: try log.apply(.upkeep())
        case 9, 10:
            let server = random.number(2...3)
            guard let epoch = log.machine.state.ownership.membership(of: NodeID(UInt64(server)))?.epoch else {
                try log.join(server, process: UInt64(server + 10 * random.number(0...5)))
                break
            }
            try log.apply(ClusterCommand.leave(epoch: epoch).encoded)
        case 11: return try consume(starter, &log)
        default:
            let own = records.filter { $0.claim?.holder.server.rawValue == UInt64(server) && random.number(1...3) == 1 }
            let reports = own.map { record in
                let results: [JobReport.Result] = [
                    .outcome(record.job.stored.bytes), .running, .released, .returned, .crashed, .unreadable([1]),
                    .postponed(5), .failed([2], .retry(after: 900_000)), .failed([3], .lastRetry(after: 1)),
                    .failed([4], .pause), .failed([5], .end),
                ]
                let result = results[random.number(0...results.count - 1)]
                let checkpoint = random.number(1...4) == 1 ? [UInt8(random.number(0...9))] : []
                return JobReport(
                    key: record.job.id.key,
                    token: record.claim?.token ?? 0,
                    result: result,
                    checkpoint: checkpoint,
                    ending: JobEnding.allCases.randomElement(using: &random)
                )
            }
            try log.report(
                from: NodeID(UInt64(server)),
                slots: random.number(1...9) == 1 ? nil : random.number(2...3),
                reports
            )
        }
        return []
    }

    private static func consume(_ starter: String, _ log: inout JobMachine) throws -> [Int] {
        let mail = Array((log.machine.durable.inbox(of: try ActorKey(kind: "k", key: starter)) ?? Inbox()).mail)
        #expect(mail.count <= 4)
        try log.commit(starter, mail.map { .consume($0.id) })
        return mail.map { Int($0.message[0]) }
    }

    @Test("under any commands each job has one outcome, and restored replicas agree", .proves("job-1"))
    func anyCommands() throws {
        for seed in testSeeds(count: testSize(quick: 2, full: 6)) {
            var random = TestRandom(seed: seed)
            var log = try JobMachine()
            var restored = log
            var started = 0
            var outcomes: [Int] = []
            for round in 0..<600 {
                let applied = log.commands.count
                outcomes += try Self.step(&log, &random, started: &started)
                for command in log.commands[applied...] {
                    _ = try restored.machine.apply(command[...], wantsResponse: true)
                }
                #expect(log.jobs.kinds.values.allSatisfy { $0.claims.values.allSatisfy { $0.takenSlots <= 3 } })
                #expect(log.jobs.startersWithOutcomes.isEmpty, "a snapshot does not have them")
                guard round.isMultiple(of: 10) else { continue }
                try #require(restored.snapshot == log.snapshot, "seed \(seed), round \(round)")
                try restored.restore(log.snapshot)
                #expect(restored.machine.memoryBytes == log.machine.memoryBytes)
            }
            // A value counts without a claim.
            let rest = log.jobs.records.values.flatMap(\.values).map {
                JobReport(key: $0.job.id.key, token: 0, result: .outcome($0.job.stored.bytes))
            }
            try log.report(from: NodeID(1), slots: nil, rest + rest)
            for _ in 0..<started { for starter in ["s1", "s2", "s3"] { outcomes += try Self.consume(starter, &log) } }
            #expect(outcomes.sorted() == Array(1...started), "seed \(seed)")
            #expect(log.jobs.sizeBytes == 0 && log.jobs.withLosses.isEmpty && log.jobs.suspects.isEmpty)
        }
    }

    @Test("damaged commands and snapshots with jobs are refused or applied, and never trap")
    func garbage() throws {
        var random = TestRandom.seeded()
        var log = try JobMachine()
        var started = 0
        for _ in 0..<200 { _ = try Self.step(&log, &random, started: &started) }
        func damaged(_ bytes: [UInt8], from start: Int) -> [UInt8] {
            var bytes = bytes
            for _ in 0..<random.number(1...3) {
                bytes[random.number(start...bytes.count - 1)] = UInt8(random.number(0...255))
            }
            return bytes
        }
        let snapshot = log.snapshot
        var refused = 0
        for round in 0..<400 {
            var copy = log
            let command = damaged(log.commands[random.number(5...log.commands.count - 1)], from: 0)
            if ClusterMachine.canApply(command[...]) { try copy.apply(command) } else { refused += 1 }
            guard round.isMultiple(of: 2) else { continue }
            guard (try? copy.restore(damaged(snapshot, from: snapshot.count / 4))) != nil else { continue }
            try copy.apply(.upkeep())
            try copy.report(from: NodeID(1), slots: 100)
        }
        #expect((1..<400).contains(refused))
    }

    @Test("a large deletion is spread over commands, and spares later jobs", .proves("job-9"))
    func largeDeletion() throws {
        var log = try JobMachine()
        func start(_ key: Int) throws -> CommitStep { .startJob(StoredJob(try JobMachine.id("\(key)"), bytes: [1])) }
        func cancelledCount() -> Int { log.jobs.records.values.flatMap(\.values).count { $0.isCancelled } }
        try log.commit("s", (0..<2100).map(start))
        try log.commit("s", [.cancelOwnJobs, start(2100), .delete])
        try log.commit("s", [.cancelOwnJobs, .delete])
        #expect(cancelledCount() == 2000 && log.machine.replicaView.content.reviewsJobsAt == 0)
        try log.restore(log.snapshot)
        try log.apply(.upkeep())
        #expect(cancelledCount() == 2100 && log.machine.replicaView.content.reviewsJobsAt == nil)
        #expect(try log.jobs[JobMachine.id("2100")]?.isCancelled == false)
    }

    @Test("an overtaken batch has no effect")
    func overtaken() throws {
        var log = try JobMachine()
        try log.report(from: NodeID(2), slots: 1)
        let late = try #require(log.commands.last)
        try log.report(from: NodeID(2), slots: nil)
        try log.commit("s", [.startJob(StoredJob(JobMachine.id("a"), bytes: [1]))])
        try log.apply(late)
        #expect(try log.jobs[JobMachine.id("a")]?.state == .waiting)
    }

    @Test(
        "the cost of a job hardly grows with the backlog",
        .enabled(if: Steps.areCounted, "this build or system cannot count steps")
    )
    func cost() throws {
        func steps(backlog: Int) throws -> Int {
            var log = try JobMachine()
            for starter in 0..<backlog / 10 {
                let jobs = try (0..<10).map {
                    CommitStep.startJob(StoredJob(try JobMachine.id("\(starter)-\($0)"), bytes: [1]))
                }
                try log.commit("\(starter)", jobs)
            }
            try log.report(from: NodeID(2), slots: 10)
            let reports = (log.jobs.kinds.first?.value.claims.first?.value.keys ?? []).map {
                JobReport(key: $0, token: 0, result: .outcome([1]))
            }
            try #require(reports.count == 10)
            return try Steps.count { try log.report(from: NodeID(2), slots: 10, reports) }
        }
        #expect(try steps(backlog: 10_000) < 2 * steps(backlog: 100))
    }

    @Test("only a large value or checkpoint must wait for memory")
    func space() throws {
        let runner = ServerProcess(server: NodeID(1), process: 1)
        var outbox = JobOutbox(try ClusterName(JobMachine.kind), runner, LeaseTimes(lease: 2_000_000_000))
        var log = try JobMachine()
        try log.apply(.upkeep(version: .automatic))
        outbox.follow(JobUpdate(try ClusterName(JobMachine.kind), runner, keys: nil, log.machine.durable, Ownership()))
        let large = [UInt8](repeating: 0, count: 5000)
        let key = try ClusterName("a")
        outbox.add(JobReport(key: key, token: 1, result: .outcome(large)))
        outbox.add(JobReport(key: key, token: 2, result: .outcome([1])))
        outbox.add(JobReport(key: key, token: 3, result: .released, checkpoint: large))
        outbox.add(JobReport(key: key, token: 4, result: .running, checkpoint: large))
        var batches: [([UInt64], Bool)] = []
        for (now, result) in [(0, .failure(.outOfMemory)), (1, .success(.done)), (3_000_000_000, .success(.done))]
            as [(UInt64, Result<ClusterAnswer, RaftError>)]
        {
            let next = outbox.next(slots: 1, at: Nanoseconds(count: now), logTime: 0)
            let batch = try #require(next)
            batches.append((batch.reports.map(\.token), ClusterMachine.freesSpace(DurableCommand.jobs(batch).encoded)))
            outbox.proposed(batch.sequence, result, at: Nanoseconds(count: now))
        }
        #expect(batches.map(\.0) == [[1, 2, 3, 4], [2, 3], [1, 4]] && batches.map(\.1) == [false, true, false])
    }

    @Test("a sorted set behaves like a set that is sorted")
    func sortedSet() {
        var random = TestRandom.seeded()
        var set = SortedSet<Int>()
        var model = Set<Int>()
        for round in 0..<6000 {
            let number = random.number(0...999)
            if (round < 3000) == (random.number(1...20) > 1) {
                set.insert(number)
                model.insert(number)
            } else {
                set.remove(number)
                model.remove(number)
            }
            guard round.isMultiple(of: 20) else { continue }
            #expect(set.count == model.count && set.first == model.min())
            #expect(set.first { $0 < number } == model.filter { $0 >= number }.min())
        }
    }
}
