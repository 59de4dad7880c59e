public import Conclave
import ConclaveClusterState
import Synchronization

extension ActorCluster {
    /// Lets this server run the jobs of a type. Returns at once. Any server that calls it takes jobs when it has
    /// capacity.
    ///
    /// ```swift
    /// try cluster.run(Charge.self, timeout: .seconds(5), attempts: 3) { job, attempt in
    ///     try await partners.charge(job.cents, order: job.order, key: attempt.key)
    /// }
    /// ```
    ///
    /// The work begins only after the job's turn is committed. It may run more than once, also after it has returned,
    /// and always gets the same key. If it throws, another attempt follows, unless the error is a ``JobFailure``.
    ///
    /// The work runs like the handler of an `AsyncBehavior`, so it must not block. Its task is cancelled at the
    /// timeout, by ``Turn/cancel(_:)``, and when the job has moved to another server. ``JobOptions`` says what a stop
    /// or a stall does. The parameters are not stored, so they also apply to jobs that were started earlier.
    ///
    /// A value that the work returns after a cancellation counts only if the job itself was cancelled.
    ///
    /// The job waits half a lease (1 s by default) for a cancelled task. If the task still runs then, its job counts
    /// toward `limit` until the task returns. While a job has two such tasks, no further attempt begins.
    ///
    /// - Parameters:
    ///   - type: a server runs at most 256 kinds of jobs.
    ///   - limit: how many of these jobs this server runs at the same time, 1 to 10,000.
    ///   - timeout: how long one attempt may take. An attempt that times out has failed.
    ///   - attempts: after this many failed attempts, the outcome is `failed`. By default, attempts never end.
    ///   - backoff: the delay after a failed attempt. Its `quietTime` is not used.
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
        try run(type, options: JobOptions(limit: limit, timeout: timeout, attempts: attempts, backoff: backoff), work)
    }

    /// Lets this server run the jobs of a type, with all options. See ``run(_:limit:timeout:attempts:backoff:_:)``.
    ///
    /// ``JobRate`` has an example.
    ///
    /// - Throws: `ClusterError`, with `nameTaken` if this server already runs this kind of job, or with `invalid` for
    ///   invalid options.
    public func run<Job: DurableJob>(
        _ type: Job.Type,
        options: JobOptions,
        _ work: @escaping @Sendable (Job, JobAttempt) async throws -> Job.Value
    ) throws {
        try run(JobKind(type), options: options, work)
    }

    /// Lets this server run the jobs of a kind. See ``run(_:limit:timeout:attempts:backoff:_:)``.
    ///
    /// - Throws: `ClusterError`, with `nameTaken` if this server already runs this kind of job, or with `invalid` for
    ///   invalid options.
    public func run<Input, Value, Message>(
        _ kind: JobKind<Input, Value, Message>,
        options: JobOptions = JobOptions(),
        _ work: @escaping @Sendable (Input, JobAttempt) async throws -> Value
    ) throws {
        let name = try ClusterName(ofJob: kind.name)
        try options.check()
        guard !localStatus.isStopped else { throw ClusterError.stopped }
        let code = JobCode(
            kind,
            registry.options.observed(work, kind: kind.name),
            limitBytes: registry.options.jobLimitBytes
        )
        try jobs.kinds.withLock { kinds in
            guard !kinds.contains(where: { $0.name == name }) else {
                throw ClusterError(.nameTaken, "this server already runs the jobs \(name)")
            }
            guard kinds.count < DurableLimit.kinds else {
                throw ClusterError(.limit, "a server runs at most \(DurableLimit.kinds) kinds of jobs")
            }
            let json = JobJSON(kind, limitBytes: registry.options.jobLimitBytes)
            kinds.append(RunningJobKind(name: name, input: Input.self, json: json))
        }
        // Spawned after the cluster's actors, so that a shutdown stops it first.
        let (supervisor, _) = try ActorOrigin.library.marking {
            try system.spawnSupervisor { [local, localStatus, replica, registry, jobs] context in
                let runner = try context.spawn("job-runner", options: .cancelling) {
                    JobRunner(name, options, code, local, localStatus, replica, registry, jobs)
                }
                try context.spawn("job-drain", options: StopStep.options) {
                    StopStep {
                        // A shutdown stops the kinds one after another, and all must begin their grace now.
                        if local.system.shutdownPlan != nil { jobs.stops.publish(()) }
                        // The runner has the deadlines.
                        try? await runner.ask(timeout: .never) { .drain($0) }
                    }
                }
            }
        }
        jobs.kinds.withLock { kinds in
            for index in kinds.indices where kinds[index].name == name { kinds[index].supervisor = supervisor }
        }
        actors.durable.owner.send(.runsJobs)
        ActorHandle(actors.supervisor).watch { _ in supervisor.stop() }
    }
}
