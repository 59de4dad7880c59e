public import Conclave
import ConclaveFaultSites
import Synchronization

extension ActorCluster {
    /// Lets this server run the jobs of a type. Returns at once. The jobs spread over the servers that call it.
    ///
    ///     try cluster.run(Charge.self, limit: 16) { job, attempt in
    ///         try await payments.charge(job.cents, idempotencyKey: attempt.key)
    ///     }
    ///
    /// The work begins only after the job's turn is committed. It may run more than once, also after it has returned,
    /// and always gets the same key. If it throws, another attempt follows, unless the error is a ``JobFailure``.
    ///
    /// The work runs like the handler of an `AsyncBehavior`, so it must not block. Its task is cancelled at the
    /// timeout, by ``Turn/cancel(_:)``, and when this server stops or loses its lease. The parameters are not stored,
    /// so they also apply to jobs that were started earlier.
    ///
    /// The job waits half a lease (1 s by default) for a cancelled task. A task that still runs then counts toward
    /// `limit` until it returns, and its value or trap may still end the job. While a job has two such tasks on its
    /// server, its further attempts fail at once.
    ///
    /// - Parameters:
    ///   - type: takes one of the cluster's 256 durable kinds.
    ///   - limit: how many of these jobs this server runs at the same time, 1 to 10,000.
    ///   - timeout: how long one attempt may take. An attempt that times out has failed.
    ///   - attempts: after this many failed attempts, the outcome is `failed`. By default, attempts never end.
    ///   - backoff: the pause after a failed attempt. Its `quietTime` is not used.
    ///   - work: one attempt.
    /// - Throws: `ClusterError`, with `nameTaken` if this server already runs this kind of job.
    public func run<Job: DurableJob>(
        _ type: Job.Type,
        limit: Int = 16,
        timeout: Duration = .seconds(30),
        attempts: Int? = nil,
        backoff: RestartBackoff = RestartBackoff(.seconds(1), upTo: .seconds(100)),
        _ work: @escaping @Sendable (Job, JobAttempt) async throws -> Job.Value
    ) throws {
        let kind = try ClusterName(ofJob: Job.kind)
        let policy = try JobPolicy(limit: limit, timeout: timeout, attempts: attempts, backoff: backoff)
        let jobs = try host(JobActor<Job>.self)
        let isFirst = jobKinds.withLock { kinds in
            guard !kinds.contains(where: { $0.name == kind }) else { return false }
            kinds.append(RunningJobKind(name: kind, work: PlantedBug.earlyJob.fires ? JobWork<Job>(run: work) : nil))
            return true
        }
        guard isFirst else { throw ClusterError(.nameTaken, "this server already runs the jobs \(kind)") }
        // Spawned after the reference, so that a shutdown stops it first.
        let (supervisor, _) = try system.spawnSupervisor { [parts] context in
            let runner = try context.spawn("job-runner") {
                JobRunner(kind, policy, JobWork(run: work), jobs: jobs, parts)
            }
            try context.spawn("job-drain", options: SpawnOptions(shutdown: .infinite)) {
                StopStep(parts: parts) { try await runner.ask(timeout: $0) { .drain($0) } }
            }
        }
        jobKinds.withLock { kinds in
            for index in kinds.indices where kinds[index].name == kind { kinds[index].supervisor = supervisor }
        }
        ActorHandle(actors.supervisor).watch { _ in supervisor.stop() }
    }

    /// Cancels this server's attempts and releases their claims, while the cluster's actors still run.
    func stopJobs() async {
        let supervisors = jobKinds.withLock { $0.compactMap(\.supervisor) }
        for supervisor in supervisors { supervisor.stop() }
        for supervisor in supervisors { _ = await supervisor.terminatedRegardless() }
    }
}

/// A kind of job that this server runs.
struct RunningJobKind: Sendable {
    let name: ClusterName
    /// A `JobWork`, only for `PlantedBug.earlyJob`. The work may refer to the cluster, which must not keep it for ever.
    let work: (any Sendable)?
    var supervisor: ActorRef<Never>?
}

struct JobWork<Job: DurableJob>: Sendable {
    let run: @Sendable (Job, JobAttempt) async throws -> Job.Value
}

/// The parameters of `ActorCluster.run`. A pure value.
struct JobPolicy: Sendable {
    let limit: Int
    let timeout: Duration
    private let attempts: Int?
    private let backoff: Backoff

    init(limit: Int, timeout: Duration, attempts: Int?, backoff: RestartBackoff) throws(ClusterError) {
        func require(_ condition: Bool, _ text: @autoclosure () -> String) throws(ClusterError) {
            if !condition { throw ClusterError(.invalid, text()) }
        }
        try require((1...10_000).contains(limit), "a server runs 1 to 10,000 jobs of a kind at once, not \(limit)")
        try require(timeout > .zero, "a job's timeout is above zero, not \(timeout)")
        try require(attempts ?? 1 >= 1, "a job has at least one attempt, not \(attempts ?? 1)")
        try require(
            backoff.minimum > .zero && backoff.minimum <= backoff.maximum && (0...1).contains(backoff.jitter),
            "a backoff needs 0 < minimum <= maximum, and a jitter from 0 to 1"
        )
        self.limit = limit
        self.timeout = timeout
        self.attempts = attempts
        self.backoff = Backoff(minimum: backoff.minimum, maximum: backoff.maximum, jitter: backoff.jitter)
    }

    /// The report of an attempt that has failed after `failures` earlier ones. The job's key decides the jitter.
    func report(_ error: any Error, of job: ActorKey, after failures: Int) -> JobReport {
        let text = String(decoding: "\(error)".shortened, as: UTF8.self)
        guard !(error is JobFailure), failures + 1 < attempts ?? .max else { return .failed(text, pause: nil) }
        let random = (UInt64(job.key.tag) << 32 &+ UInt64(truncatingIfNeeded: failures)).mixed
        return .failed(text, pause: backoff.delay(afterFailures: failures, random: random).microseconds)
    }
}
