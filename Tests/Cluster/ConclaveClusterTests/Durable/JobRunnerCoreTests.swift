import ConclaveRaft
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// A core, and what its actor would hold.
private struct Runner {
    var core: JobRunnerCore
    /// By token.
    var workers: [UInt64: (record: JobRecord, isCancelled: Bool)] = [:]
    var batch: JobBatch?
    var begun: Set<UInt64> = []
    /// The claims whose end the core has reported, other than with a value or a trap.
    var reported: Set<UInt64> = []

    mutating func performEffects() {
        var effects: [JobRunnerCore.Effect] = []
        core.takeEffects(into: &effects)
        for effect in effects {
            switch effect {
            case .begin(let token, let record):
                #expect(begun.insert(token).inserted)
                workers[token] = (record, false)
            case .cancel(let token):
                #expect(workers[token]?.isCancelled == false)
                workers[token]?.isCancelled = true
            case .extend(let token, _), .kill(let token): #expect(workers[token] != nil)
            case .propose(let next): batch = next
            case .log(.reported(.running, _)), .log(.reported(.outcome, _)), .log(.reported(.crashed, _)): break
            case .log(.reported(_, let record)):
                let token = record.claim?.token ?? 0
                #expect(reported.insert(token).inserted)
            default: break
            }
        }
        #expect(Set(workers.values.filter(\.record.needsSlot).map(\.record.job.id)).count <= core.options.limit)
    }
}

/// Three cores and the real table, without a cluster.
private struct Bench {
    var log: JobMachine
    var random: TestRandom
    var runners: [Runner] = []
    var started = 0
    var outcomes: [Int] = []
    private var overdue: Set<UInt64> = []
    private var options = JobOptions(limit: 3, timeout: .seconds(2))

    init(seed: UInt64) throws {
        random = TestRandom(seed: seed)
        log = try JobMachine()
        options.checkpointRestartsTimeout = pick(2) == 0
        options.attempts = pick(2) == 0 ? nil : 3
        options.stallGrace = .zero
        options.endsBlamedJobs = pick(2) == 0
        if pick(3) == 0 { options.rate = JobRate(100, per: .seconds(1)) }
        runners = try (1...3).map { try runner(ServerProcess(server: NodeID($0), process: $0)) }
    }

    var now: Nanoseconds { log.now.nanoseconds }

    var jobs: [ActorKey] { log.jobs.records.values.flatMap(\.values).map(\.job.id).sorted() }

    private mutating func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }

    private func runner(_ process: ServerProcess) throws -> Runner {
        Runner(
            core: try JobRunnerCore(ClusterName(JobMachine.kind), options, process, LeaseTimes(lease: 1_000_000_000))
        )
    }

    mutating func step() throws {
        let index = pick(3)
        log.now += Microseconds(count: UInt64(pick(100_000)))
        switch pick(40) {
        case 0...2 where started < 250:
            started += 1
            try log.commit("s", [.startJob(StoredJob(JobMachine.id("\(started)"), bytes: [UInt8(started)]))])
        case 3: if let id = jobs.randomElement(using: &random) { try log.commit("s", [.cancelJob(id)]) }
        case 4: if index > 0, pick(3) == 0 { try lose(index) }
        case 5...12: try follow(index, hasLease: pick(8) > 0)
        case 13...22: try propose(index, isApplied: pick(6) > 0, isAnswered: pick(6) > 0)
        case 23: try consume()
        case 24 where started > 20: try log.apply(.upkeep(version: .latest))
        default:
            if let token = runners[index].workers.keys.sorted().randomElement(using: &random) { work(token, index) }
        }
        runners[index].performEffects()
    }

    /// Lets all work succeed.
    mutating func heal() throws {
        log.now += 5_000_000
        for id in jobs where log.jobs[id]?.isFinished == false { try log.apply(.intervene(.retry, inJob: id)) }
        for index in runners.indices {
            try follow(index, hasLease: true)
            runners[index].performEffects()
            for (token, worker) in exchange(&runners[index].workers, with: [:]) {
                runners[index].core.ended(token, .returned(worker.record.job.stored.bytes))
            }
            try propose(index, isApplied: true, isAnswered: true)
            try consume()
        }
    }

    private mutating func work(_ token: UInt64, _ index: Int) {
        guard let (record, isCancelled) = runners[index].workers[token] else { return }
        let now = now
        switch pick(6) {
        case 0: runners[index].core.saved([UInt8(pick(3))], by: token, at: now)
        case 1, 2: runners[index].core.timedOut(token, at: now)
        case 3, 4: if isCancelled, overdue.insert(token).inserted { runners[index].core.overdue(token) }
        default:
            let error = ClusterError.noMajority
            let exits: [JobRunnerCore.Exit] = [
                .returned(record.job.stored.bytes), .returnedCancelled(record.job.stored.bytes), .threw(error),
                .threw(JobFailure("refused")),
                .threw(JobRetry("busy", after: .seconds(1))), .unreadable(error), .trapped, .stopped, .notSpawned,
            ]
            runners[index].workers[token] = nil
            runners[index].core.ended(token, exits[pick(exits.count)])
        }
    }

    private mutating func follow(_ index: Int, hasLease: Bool) throws {
        let ownership = log.machine.state.ownership
        let kind = try ClusterName(JobMachine.kind)
        let update = JobUpdate(kind, runners[index].core.process, keys: nil, log.machine.durable, ownership)
        let members = MemberStatus(all: ownership.memberships.map(\.server), ownership: ownership)
        runners[index].core.followLease(until: hasLease ? .max : nil, at: now)
        runners[index].core.follow(update, members: members)
        runners[index].core.tick(at: now)
    }

    /// Ends the batch in flight, and begins the next one.
    private mutating func propose(_ index: Int, isApplied: Bool, isAnswered: Bool) throws {
        if let batch = runners[index].batch.take() {
            let result: Result<ClusterAnswer, RaftError> =
                isApplied ? .success(try log.apply(.jobs(batch))) : .failure(.outOfMemory)
            runners[index].core.proposed(batch.sequence, isAnswered ? result : .failure(.timeout), at: now)
        }
        let logTime = log.now
        runners[index].core.flush(at: now, logTime: logTime)
        runners[index].performEffects()
    }

    /// The server loses its claims, and rejoins with the same process or a new one.
    private mutating func lose(_ index: Int) throws {
        let old = runners[index].core.process
        let epoch = try #require(log.machine.state.ownership.membership(of: old)).epoch
        try log.apply(ClusterCommand.leave(epoch: epoch).encoded)
        try log.apply(.upkeep())
        log.now += 2_000_000
        try log.apply(.upkeep())
        if pick(2) == 0 { runners[index] = try runner(ServerProcess(server: old.server, process: old.process + 10)) }
        try log.join(index + 1, process: runners[index].core.process.process)
    }

    private mutating func consume() throws {
        let mail = Array((log.machine.durable.inbox(of: try ActorKey(kind: "k", key: "s")) ?? Inbox()).mail)
        try log.commit("s", mail.map { .consume($0.id) })
        outcomes += mail.map { Int($0.message[0]) }
    }
}

@Suite(.admitted(.computing)) struct JobRunnerCoreTests {
    @Test("under any events each attempt ends once, and all slots become free", .proves("job-1", "job-2"))
    func anyEvents() throws {
        for seed in testSeeds(count: testSize(quick: 4, full: 12)) {
            var bench = try Bench(seed: seed)
            for _ in 0..<1200 { try bench.step() }
            for _ in 0..<200 where bench.outcomes.count < bench.started { try bench.heal() }
            #expect(bench.outcomes.sorted() == Array(1...bench.started), "seed \(seed)")
            for _ in 0..<3 { try bench.heal() }
            for core in bench.runners.map(\.core) {
                #expect(core.isIdle && core.slots.workers == 0 && core.slots.offered == 3, "seed \(seed)")
            }
            #expect(bench.log.jobs.sizeBytes == 0 && bench.log.jobs.kinds.values.allSatisfy(\.claims.isEmpty))
            #expect(bench.log.jobs.kinds.values.allSatisfy { $0.running.isEmpty })
            let now = bench.now
            for index in bench.runners.indices { bench.runners[index].core.stop(within: .max, at: now) }
            #expect(!bench.runners.contains { $0.core.isDrained(at: now, hasMajority: true) })
            for _ in 0..<2 { try bench.heal() }
            #expect(bench.runners.allSatisfy { $0.core.isDrained(at: now, hasMajority: true) })
        }
    }
}
