import Conclave
import ConclaveRemote
import Synchronization

/// Runs this server's jobs of one kind. It finds them in the replica, in the shards that this server owns.
///
///     queued ──a slot is free──► claiming ──granted──► working ──ended or overdue──► reporting
///        ▲                          │ refused                                            │ answered
///        └──────────────────────────┴────────────────────────────────────────────────────┘
///
/// The queue is only a hint: each job's `JobActor` decides. A claim or a report is repeated until it is answered.
/// Calls for one key keep their order, so no earlier repetition takes effect after that answer.
struct JobRunner<Job: DurableJob>: Behavior {
    typealias Jobs = ActorRef<KeyedMessage<String, JobActor<Job>.Message>>
    typealias Worker = ActorRef<JobWorker<Job>.Begin>

    enum Message: RoutineMessage, Sendable {
        case changed([JobChange])
        /// Shards or memberships may have changed.
        case check
        case tick
        case claimed(ActorKey, Result<JobActor<Job>.Answer, any Error>)
        case reported(ActorKey, (any Error)?)
        case repeatCall(ActorKey)
        case timedOut(ActorKey)
        /// The work has not returned half a lease after its cancellation.
        case overdue(ActorKey)
        case workerEnded(RunningAttempt, Worker, ExitReason)
        /// Cancels all work, and replies when the claims are released.
        case drain(Reply<Void>)
    }

    private struct Working {
        let attempt: RunningAttempt
        let worker: Worker
        /// For `timedOut`, and after a cancellation for `overdue`.
        var timer: ActorTimer
        /// Set with the cancellation: the report unless the work returns a value.
        var fallback: JobReport?
    }

    private enum Phase {
        /// If it is in doubt, an earlier call may have been granted.
        case claiming(isInDoubt: Bool)
        case working(Working)
        case reporting(JobReport, isAbandoned: Bool, isRepeated: Bool)
    }

    /// An overdue worker. Its job continues without it, but it counts toward the limit until it returns.
    private struct Abandoned {
        let job: ActorKey
        let worker: Worker
        let claim: JobClaim
    }

    private struct Slot {
        let claim: JobClaim
        var phase = Phase.claiming(isInDoubt: false)
        /// Whether it holds `ClusterParts.runsJobAlone`.
        var isAlone = false
        /// The job's last change since it took this slot.
        var latest: JobChange?
    }

    /// Without it, a job whose work always hangs would take one more slot with each attempt.
    private static var abandonedLimitOfJob: Int { 2 }

    private let kind: ClusterName
    private let policy: JobPolicy
    private let work: JobWork<Job>
    private let jobs: Jobs
    private let parts: ClusterParts
    private let counter = WorkCounter()
    private var placement = JobPlacement()
    private var queue = DueQueue()
    private var slots: [ActorKey: Slot] = [:]
    private var abandoned: [Abandoned] = []
    /// Made for the first attempt that needs it.
    private var guardedSystem: ActorSystem?
    private var isDraining = false
    private var drained: Reply<Void>?
    private var warnings = WarningLimit()

    init(_ kind: ClusterName, _ policy: JobPolicy, _ work: JobWork<Job>, jobs: Jobs, _ parts: ClusterParts) {
        self.kind = kind
        self.policy = policy
        self.work = work
        self.jobs = jobs
        self.parts = parts
    }

    func started(_ context: borrowing Context<Message>) {
        context.runAfterReadyActors()
        parts.counters.withLock { [counter, name = Job.kind] in $0.attempts[name] = counter }
        parts.replicaView.changes.subscribe(context.myself) { .check }
        parts.replicaView.jobChanges.subscribe(context.myself) { [kind] changes in
            let own = changes.filter { $0.job.kind == kind }
            return own.isEmpty ? nil : .changed(own)
        }
        context.every(.nanoseconds(parts.times.tick)) { .tick }
        context.myself.send(.check)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .changed(let changes): for change in changes { note(change, context) }
        case .check: follow(context.myself)
        case .tick:
            let epoch = parts.epoch
            for job in slots.filter({ $0.value.claim.epoch != epoch }).keys.sorted() { cancel(job, .released, context) }
        case .claimed(let job, .success(let answer)): claimed(job, answer, context)
        case .claimed(let job, .failure(let error)), .reported(let job, let error?): callFailed(job, error, context)
        case .reported(let job, nil): free(job, retryingAt: nil)
        case .repeatCall(let job): call(job, context)
        case .timedOut(let job):
            guard case .working(let working)? = slots[job]?.phase else { return }
            let error = ClusterError(.timeout, "the attempt has timed out after \(policy.timeout)")
            cancel(job, policy.report(error, of: job, after: working.attempt.failures), context)
        case .overdue(let job): abandon(job, context)
        case .workerEnded(let attempt, let worker, let reason): ended(attempt, worker, reason, context)
        case .drain(let reply):
            isDraining = true
            drained = reply
            for entry in abandoned { entry.worker.kill() }
            for job in slots.keys.sorted() { cancel(job, .released, context) }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        if slots.isEmpty { drained.take()?() }
        guard !isDraining, queue.next != nil, let epoch = parts.epoch else { return }
        let claim = JobClaim(server: parts.id.rawValue, process: parts.process, epoch: epoch)
        let now = parts.replicaView.timeOfDay
        while slots.count + abandoned.count < policy.limit, let job = queue.takeDue(at: now) {
            guard placement.owns(job) else { continue }
            slots[job] = Slot(claim: claim)
            call(job, context)
        }
    }

    // MARK: Following the replica

    /// Reads all own jobs again if shards have moved, claims may have ended, or a snapshot has hidden changes.
    private mutating func follow(_ myself: ActorRef<Message>) {
        guard placement.follow(parts.replicaView.content, kind: kind, process: parts.own) else { return }
        parts.readReplica(
            DurableQuery { [active = slots.keys.sorted(), shards = placement.ownShards] table in
                myself.send(.changed(active.map { JobChange(job: $0, state: table.state(of: $0)) }))
                // One message for each shard keeps the handlers short. The queue puts the jobs in order.
                for shard in shards {
                    guard let states = table.shards[shard]?.states, !states.isEmpty else { continue }
                    myself.send(.changed(states.map { JobChange(job: ActorKey(kind: shard.kind, key: $0), state: $1) }))
                }
            }
        )
    }

    private mutating func note(_ change: JobChange, _ context: borrowing Context<Message>) {
        guard slots[change.job] != nil else { return enqueue(change) }
        slots[change.job]?.latest = change
        if !change.isWanted { cancel(change.job, .released, context) }
    }

    private mutating func enqueue(_ change: JobChange) {
        queue.remove(change.job)
        guard placement.owns(change.job), let time = change.state.map(JobStatus.init)?.claimsAt(placement.ownership)
        else { return }
        queue.add(change.job, at: time)
    }

    /// A change that has arrived meanwhile replaces `time`. Later changes replace both.
    private mutating func free(_ job: ActorKey, retryingAt time: Microseconds?) {
        guard let slot = slots.removeValue(forKey: job) else { return }
        if slot.isAlone { parts.runsJobAlone.store(false, ordering: .relaxed) }
        if let latest = slot.latest { enqueue(latest) } else if let time { queue.add(job, at: time) }
    }

    // MARK: Calls

    private func call(_ job: ActorKey, _ context: borrowing Context<Message>) {
        guard let slot = slots[job] else { return }
        let key = job.key.text
        let claim = slot.claim
        let isAlone = slot.isAlone
        let timeout = Duration.nanoseconds(2 * parts.times.lease)
        switch slot.phase {
        case .claiming:
            context.ask(jobs, timeout: timeout, { .to(key, .claim(claim, mayRunAlone: isAlone, $0)) }) {
                .claimed(job, $0)
            }
        case .reporting(let report, let isAbandoned, let isRepeated):
            context.ask(jobs, timeout: timeout) {
                .to(key, .report(report, by: claim, isAbandoned: isAbandoned, mayWait: isRepeated, $0))
            } _: {
                if case .failure(let error) = $0 { .reported(job, error) } else { .reported(job, nil) }
            }
        case .working: preconditionFailure("a job that works has no call")
        }
    }

    private mutating func callFailed(_ job: ActorKey, _ error: any Error, _ context: borrowing Context<Message>) {
        let reason = (error as? ClusterError)?.reason
        let isRefused = error is RemoteError || reason == .incompatible || reason == .invalid
        var pause = parts.times.tick
        // These errors last until the program or an operator changes something.
        if isRefused || reason == .alreadyDone {
            pause = 5 * parts.times.lease
            warn(job, "must wait: \(error)")
        }
        if case .claiming(let isInDoubt)? = slots[job]?.phase {
            guard isInDoubt || !isRefused else {
                return free(job, retryingAt: parts.replicaView.timeOfDay + pause / 1000)
            }
            slots[job]?.phase = .claiming(isInDoubt: true)
        } else if case .reporting(let report, let isAbandoned, let isRepeated)? = slots[job]?.phase {
            // The cluster's memory has no room for the value.
            if isRepeated, reason == .limit { pause = parts.times.lease }
            slots[job]?.phase = .reporting(report, isAbandoned: isAbandoned, isRepeated: true)
        }
        context.after(.nanoseconds(pause), send: .repeatCall(job))
    }

    private mutating func claimed(
        _ job: ActorKey,
        _ answer: JobActor<Job>.Answer,
        _ context: borrowing Context<Message>
    ) {
        switch answer {
        case .granted(let order, let status): begin(job, order, status, context)
        case .wait(let time): free(job, retryingAt: time)
        case .ended: free(job, retryingAt: nil)
        case .waitsForFailedServer:
            warn(job, "has lost its server three times, and waits until that server rejoins or is removed")
            free(job, retryingAt: parts.replicaView.timeOfDay + parts.times.lease / 1000)
        case .needsToRunAlone:
            guard !parts.runsJobAlone.exchange(true, ordering: .relaxed) else {
                return free(job, retryingAt: parts.replicaView.timeOfDay + parts.times.patience / 1000)
            }
            slots[job]?.isAlone = true
            call(job, context)
        }
    }

    private mutating func report(
        _ job: ActorKey,
        _ report: JobReport,
        isAbandoned: Bool = false,
        _ context: borrowing Context<Message>
    ) {
        if case .failed(let text, _?) = report { warn(job, "has failed, and will be tried again: \(text)") }
        switch report {
        case .done: counter.add(hasFailed: false)
        case .failed, .trapped: counter.add(hasFailed: true)
        case .released: break
        }
        slots[job]?.phase = .reporting(report, isAbandoned: isAbandoned, isRepeated: false)
        call(job, context)
    }

    /// An outage makes all jobs fail. So only one line in 15 leases is a warning.
    private mutating func warn(_ job: ActorKey, _ text: String) {
        let level: LogLine.Level = warnings.allows(at: parts.now, every: 15 * parts.times.lease) ? .warning : .debug
        let fields = ["kind": kind.text, "key": job.key.text]
        parts.log(level, "the job \(job) \(String(forLog: text.shortened))", fields)
    }

    // MARK: Workers

    private mutating func begin(
        _ job: ActorKey,
        _ order: JobOrder<Job>,
        _ status: JobStatus,
        _ context: borrowing Context<Message>
    ) {
        guard abandoned.count(where: { $0.job == job }) < Self.abandonedLimitOfJob else {
            let error = ClusterError(.limit, "two earlier attempts ignore their cancellation, and still run")
            return report(job, policy.report(error, of: job, after: status.failures), context)
        }
        let running = RunningAttempt(of: job, failures: status.failures)
        let attempt = JobAttempt(key: job.key.text, number: status.attempts)
        let behavior = JobWorker(order: order, attempt: attempt, work: work, running: running, parts: parts)
        // Spawning fails only while this server stops.
        guard let slot = slots[job], !isDraining, slot.claim.epoch == parts.epoch, slot.latest?.isWanted != false,
            let worker = try? spawn(behavior, isSuspect: status.isSuspect, context)
        else { return report(job, .released, context) }
        context.monitor(worker) { .workerEnded(running, worker, $0) }
        let timer = context.after(policy.timeout, send: .timedOut(job))
        slots[job]?.phase = .working(Working(attempt: running, worker: worker, timer: timer))
        worker.send(.init())
    }

    /// While a server is missing, a second one must not fail: that could end the majority.
    private mutating func spawn(_ behavior: JobWorker<Job>, isSuspect: Bool, _ context: borrowing Context<Message>)
        throws -> Worker
    {
        guard context.system.forgoesTrapIsolation, isSuspect || parts.memberStatus(placement.ownership).isAnyAbsent
        else { return try context.spawn { behavior } }
        let system = try guardedSystem ?? context.startGuardedSystem(parts)
        guardedSystem = system
        return try system.spawn { behavior }
    }

    /// Does nothing unless the job's work runs and is not cancelled yet.
    private mutating func cancel(_ job: ActorKey, _ fallback: JobReport, _ context: borrowing Context<Message>) {
        guard case .working(var working)? = slots[job]?.phase, working.fallback == nil else { return }
        context.cancel(working.timer)
        working.fallback = fallback
        working.timer = context.after(.nanoseconds(parts.times.patience), send: .overdue(job))
        slots[job]?.phase = .working(working)
        working.worker.stop()
    }

    private mutating func abandon(_ job: ActorKey, _ context: borrowing Context<Message>) {
        guard let slot = slots[job], case .working(let working) = slot.phase, let fallback = working.fallback else {
            return
        }
        let text = "ignores the cancellation of its task, and takes a slot until it returns. Let the work end early"
        parts.log(.warning, "the job \(job) \(text)", ["kind": kind.text, "key": job.key.text])
        abandoned.append(Abandoned(job: job, worker: working.worker, claim: slot.claim))
        if isDraining { working.worker.kill() }
        report(job, fallback, isAbandoned: true, context)
    }

    private mutating func ended(
        _ attempt: RunningAttempt,
        _ worker: Worker,
        _ reason: ExitReason,
        _ context: borrowing Context<Message>
    ) {
        let job = attempt.job
        guard case .working(let working)? = slots[job]?.phase, working.worker == worker else {
            return endedLate(attempt, worker, reason, context)
        }
        context.cancel(working.timer)
        if let result = attempt.finalReport(after: reason) ?? working.fallback { return report(job, result, context) }
        guard case .failure(let error)? = attempt.result else { return report(job, .released, context) }
        report(job, policy.report(error, of: job, after: attempt.failures), context)
    }

    /// A value or a trap still ends the job. This report is not repeated, because the job has further attempts.
    private mutating func endedLate(
        _ attempt: RunningAttempt,
        _ worker: Worker,
        _ reason: ExitReason,
        _ context: borrowing Context<Message>
    ) {
        guard let index = abandoned.firstIndex(where: { $0.worker == worker }) else { return }
        let job = attempt.job
        let claim = abandoned.remove(at: index).claim
        if let report = attempt.finalReport(after: reason) {
            context.ask(jobs, timeout: .nanoseconds(2 * parts.times.lease)) {
                .to(job.key.text, .report(report, by: claim, isAbandoned: false, mayWait: true, $0))
            } _: { _ in
                .check
            }
        }
    }
}
