import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// The work of all jobs, and the outside service that it calls. It records each attempt in an `AttemptLedger`.
///
/// Each server has two *slots* for each kind of job, so it runs at most two at once. In half of the seeds, all work
/// fails on one server, except during a check.
///
/// - `charge`: It is slow, times out, ignores its cancellation, fails, names its own delay or is refused. The new build
///   adds an optional field.
/// - `import`: It saves a checkpoint every 0.5 s, for up to 15 s. Some attempts fail or hang, and the third failure
///   pauses the job. Its `stopGrace` is 3 s. Its `stallGrace` is zero in half of the seeds.
/// - `report`: A `JobKind` that at most one server runs. The third failure ends the job.
/// - `ping`: It returns at once. Its `rate` is five starts a second.
final class JobWork: Sendable {
    /// The concurrency limit of each kind on each server.
    static let limit = 2
    /// The failures after which an import pauses, and a report fails.
    static let attemptLimit = 3
    static let partialValue = "partial"
    static let importTimeout = Duration.seconds(6)
    static let refusal = JobFailure("refused")

    /// The error of a service that may work later.
    struct Unavailable: Error, CustomStringConvertible {
        var description: String { "unavailable" }
    }

    /// The outcomes of a report that has no attempt left.
    static var reportFailures: [JobFailure] {
        var options = JobOptions()
        options.timeout = importTimeout
        return [JobFailure("\(Unavailable())"), JobFailure("\(options.timeoutError)")]
    }

    /// Ends an attempt with `partialValue`, as a loop over a stream ends in a cancelled task.
    private struct QuietEnd: Error {}

    /// An attempt that has begun.
    private struct Run {
        let attempt: JobAttempt
        let cluster: ActorCluster
        let process: SimulatedProcess
        /// The attempt's index in the ledger.
        let place: Int
        let firstStep: Int
        /// 1 to 16.
        let luck: Int
        let delay: Duration

        func sleep(for time: Duration) async throws { try await cluster.system.clock.sleep(for: time) }
    }

    private struct State {
        var random: SimulationRandom
        var ledger = AttemptLedger()
        var brokenServers: Set<NodeID> = []
        var isRepaired = false
    }

    /// Whether the `stallGrace` of imports is zero, as in half of the seeds.
    let stallsCancelImports: Bool
    /// The only server that runs reports. It may have been removed, or may not have joined yet.
    let reportServer: NodeID
    let office: Office
    private let runState: RunState
    private let state: Mutex<State>

    init(_ runState: RunState) {
        self.runState = runState
        office = Office(seed: runState.simulation.seed)
        var random = runState.simulation.makeRandom()
        stallsCancelImports = random.oneIn(2)
        reportServer = NodeID(UInt64(random.number(1...4)))
        state = Mutex(State(random: random))
    }

    var ledger: AttemptLedger { state.withLock { $0.ledger } }

    /// - Parameters:
    ///   - isRepaired: whether random failures end and their imports hurry, so that a check need not wait for them.
    ///   - brokenServers: where each attempt fails.
    func setService(isRepaired: Bool, brokenServers: Set<NodeID> = []) {
        state.withLock { state in
            state.isRepaired = isRepaired
            state.brokenServers = brokenServers
        }
    }

    private var isRepaired: Bool { state.withLock { $0.isRepaired } }

    // MARK: Kinds

    func register(on program: DurableProgram) throws {
        let cluster = program.cluster
        var options = JobOptions(limit: Self.limit, backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(2)))
        options.timeout = .seconds(2)
        if program.build == .old {
            let work = recorded(OldCharge.kind, on: program, number: \OldCharge.number) { work, job, run in
                try await work.charge(job, currency: nil, run)
            }
            try cluster.run(OldCharge.self, options: options, work)
        } else {
            let work = recorded(NewCharge.kind, on: program, number: \NewCharge.number) { work, job, run in
                let known = OldCharge(customer: job.customer, number: job.number, hasCurrency: job.hasCurrency)
                try await work.charge(known, currency: job.currency, run)
            }
            try cluster.run(NewCharge.self, options: options, work)
        }
        let ping = recorded(Ping.kind, on: program, number: \Ping.number) { _, _, _ in }
        var paced = options
        paced.rate = Ping.rate
        try cluster.run(Ping.self, options: paced, ping)
        options.timeout = Self.importTimeout
        options.attempts = Self.attemptLimit
        if cluster.id == reportServer {
            let work = recorded(Report.kind.name, on: program, number: \Int.self) { try await $2.sleep(for: $2.delay) }
            try cluster.run(Report.kind, options: options, work)
        }
        options.checkpointRestartsTimeout = true
        options.pausesAfterLastAttempt = true
        options.stopGrace = .seconds(3)
        if stallsCancelImports { options.stallGrace = .zero }
        let work = recorded(Import.kind, on: program, number: \Import.number) { try await $0.runImport($1, $2) }
        try cluster.run(Import.self, options: options, work)
    }

    private func charge(_ job: OldCharge, currency: String?, _ run: Run) async throws {
        if job.hasCurrency, currency == nil {
            runState.fail("builds", "\(run.process) runs the job \(run.attempt.key) without its currency")
        }
        // A read is often faster than a commit. `JobLoad.verify` finds the work of turns that are never committed.
        if run.luck <= 4 {
            let customer = try await run.cluster.wait(for: Customer.self, key: job.customer) { _ in true }
            if !customer.entries.contains(where: { $0.job?.key == run.attempt.key }) {
                failUncommitted(run.attempt.key)
            }
        }
        if run.luck == 5 { await runState.simulation.sleepIgnoringCancellation(for: run.delay * 2) }
        try await run.sleep(for: run.luck.isMultiple(of: 2) ? run.delay : .zero)
        if run.luck == 13 { throw JobRetry("busy", after: run.delay) }
        if run.luck > 13 { throw Unavailable() }
        if OldCharge.isRefused(job.number) { throw Self.refusal }
    }

    private func runImport(_ job: Import, _ run: Run) async throws {
        if case .hangs(let time) = job.failure {
            await runState.simulation.sleepIgnoringCancellation(for: time)
            throw Unavailable()
        }
        if job.failure == .endsQuietly && run.attempt.number == 1
            || job.failure == .random && run.luck == 2 && !isRepaired
        {
            try? await run.sleep(for: .seconds(3_600))
            throw QuietEnd()
        }
        var step = run.firstStep
        while step < job.steps ?? .max {
            if job.failure == .random, isRepaired { return }
            try await run.sleep(for: Import.stepTime)
            guard runState.isRunning(run.process) else { throw Unavailable() }
            step += 1
            let now = runState.simulation.time
            try run.attempt.saveCheckpoint(state.withLock { $0.ledger.save(step: step, of: run.place, at: now) })
            switch job.failure {
            case .retry(let delay) where run.attempt.number == 1: throw JobRetry("busy", after: delay)
            case .failsAfterProgress where step != job.steps: throw Unavailable()
            case .random where run.luck == 1: try await run.sleep(for: .seconds(3_600))
            case .random where run.luck > 10 && step == run.firstStep + run.luck - 10: throw Unavailable()
            default: break
            }
        }
    }

    func failUncommitted(_ key: String) { runState.fail("jobs", "the work of \(key) has begun before its commit") }

    // MARK: Attempts

    /// The work of a kind. It returns the job's key.
    private func recorded<Job>(
        _ kind: String,
        on program: DurableProgram,
        number: any KeyPath<Job, Int> & Sendable,
        _ body: @escaping @Sendable (JobWork, Job, Run) async throws -> Void
    ) -> @Sendable (Job, JobAttempt) async throws -> String {
        { [weak self, weak cluster = program.cluster, process = program.process] job, attempt in
            guard let self, let cluster, runState.isRunning(process) else { throw Unavailable() }
            let run = try begin(attempt, of: job[keyPath: number], kind, cluster, process)
            var hasValue = false
            defer {
                state.withLock { [now = runState.simulation.time] in
                    $0.ledger.end(run.place, hasValue: hasValue, at: now)
                }
            }
            if state.withLock({ $0.brokenServers.contains(process.server) }) { throw Unavailable() }
            do {
                try await withTaskCancellationHandler {
                    try await body(self, job, run)
                } onCancel: {
                    self.state.withLock { $0.ledger.recordCancellation(of: run.place) }
                }
            } catch is QuietEnd { return Self.partialValue }
            hasValue = true
            return attempt.key
        }
    }

    private func begin(
        _ attempt: JobAttempt,
        of job: Int,
        _ kind: String,
        _ cluster: ActorCluster,
        _ process: SimulatedProcess
    ) throws -> Run {
        let entry = AttemptLedger.Attempt(
            key: attempt.key,
            kind: kind,
            job: job,
            number: attempt.number,
            process: process,
            begunAt: runState.simulation.time,
            checkpoint: try attempt.lastCheckpoint(as: AttemptLedger.Checkpoint.self)
        )
        let rules = AttemptLedger.Rules(limit: Self.limit, mayOverlap: kind != Import.kind || !stallsCancelImports)
        do {
            return try state.withLock { state throws(Violation) in
                Run(
                    attempt: attempt,
                    cluster: cluster,
                    process: process,
                    place: try state.ledger.begin(entry, rules, isAwake: runState.isAwake),
                    firstStep: entry.firstStep,
                    luck: state.random.number(1...(state.isRepaired ? 12 : 16)),
                    delay: state.random.milliseconds(0...(state.isRepaired ? 100 : 2_400))
                )
            }
        } catch {
            runState.fail(error.checker, error.finding)
            throw error
        }
    }
}
