/// A job and its submitter's reply token.
struct PooledJob<Job: Sendable, Output: Sendable>: Sendable {
    let job: Job
    let reply: Reply<Output>
    var retriesLeft = 0
    /// A time at which the ask has timed out, if its caller may not be there to cancel the job then.
    var askDeadline: UInt64?
    /// The submitter's. Set by the pool, which may start the job while it handles another message.
    var baggage: Baggage?
}

/// One attempt at a job, as its worker gets it.
struct PoolAssignment<Job: Sendable, Output: Sendable>: Sendable {
    let job: PooledJob<Job, Output>
    let number: UInt64
    /// Nil unless the pool interrupts jobs.
    let attempt: JobAttempt?

    /// Ends the attempt. Reports the result to the pool, and to the submitter unless the job is retried.
    ///
    /// The worker replies directly, because a stopping pool receives no messages.
    /// - Returns: whether the worker's task was or is about to be cancelled.
    @discardableResult
    func finish(_ result: Result<Output, any Error>, worker: Int, _ pool: ActorRef<PoolMessage<Job, Output>>) -> Bool {
        let end = attempt?.end()
        let result = end?.error.map { .failure($0) } ?? result
        var retried: (any Error)?
        if case .failure(let error) = result, job.retriesLeft > 0 { retried = error }
        // Sent before the reply, so that the submitter's next job finds this worker idle.
        pool.send(.done(worker: worker, assignment: number, retryAfter: retried))
        if retried == nil { job.reply(with: result.mapError(PoolError.workerFailed)) }
        return end?.isInterrupted == true
    }
}

enum PoolMessage<Job: Sendable, Output: Sendable>: Sendable {
    /// `timeout` is set if the caller is an actor, which may end before its ask does.
    case submit(PooledJob<Job, Output>, timeout: Duration? = nil)
    /// A worker has started or restarted.
    case started(worker: Int)
    /// A worker has finished its job, or the job threw. The worker wants another.
    case done(worker: Int, assignment: UInt64, retryAfter: (any Error)?)
    /// The answer to `PoolWorkerMessage.report`.
    case passed(worker: Int, assignment: UInt64)
    /// A job has reached its time limit.
    case overdue(worker: Int, assignment: UInt64)
    /// An overdue job has had its time to return.
    case graceOver(worker: Int, assignment: UInt64)
    case callerTimedOut(after: Duration)
    /// The pool seemed stuck for this many nanoseconds. It is stuck if no job has started or ended since.
    case seemedStuck(nanoseconds: UInt64)
    case drain
}

enum PoolWorkerMessage<Job: Sendable, Output: Sendable>: Sendable {
    case perform(PoolAssignment<Job, Output>)
    /// Sent to a restarted worker. If the worker receives this message without having finished the assignment, the job
    /// was lost in the restart.
    case report(assignment: UInt64)
}

/// Starts the worker with this number, as a child of the pool.
typealias WorkerStart<Job: Sendable, Output: Sendable> =
    @Sendable (
        _ number: Int, SpawnOptions, borrowing Context<PoolMessage<Job, Output>>
    ) throws -> ActorRef<PoolWorkerMessage<Job, Output>>

struct PoolBehavior<Job: Sendable, Output: Sendable>: Behavior {
    typealias Message = PoolMessage<Job, Output>

    /// How long a job may take to return after its time limit, before its worker is killed.
    private static var grace: Duration { .seconds(1) }

    private let options: PoolOptions
    private let running: RunningJobs
    private let ownership: RunningJobs.Ownership
    private let startWorker: WorkerStart<Job, Output>
    private let workerCount: Int
    private var queue: PoolQueue<PooledJob<Job, Output>>
    private var workers: [ActorRef<PoolWorkerMessage<Job, Output>>] = []
    /// By worker. Each sends `graceOver`.
    private var graceTimers: [Int: ActorTimer] = [:]
    private var stall = PoolStall()
    /// What `stall` becomes if `seemedStuck` confirms the suspicion. Reset when a job ends.
    private var stallIfReported: PoolStall?

    private var interruptsJobs: Bool { options.jobTimeLimit != nil || options.cancelsJobWhenCallerGivesUp }

    init(workers: Int, options: PoolOptions, running: RunningJobs, startWorker: @escaping WorkerStart<Job, Output>) {
        self.options = options
        self.running = running
        ownership = RunningJobs.Ownership(of: running)
        self.startWorker = startWorker
        workerCount = workers
        queue = PoolQueue(workers: workers, limit: options.queueLimit)
    }

    mutating func started(_ context: borrowing Context<Message>) throws {
        context.call { $0.children.stopTogether = true }
        let workerOptions = SpawnOptions(
            restart: .permanent,
            shutdown: options.shutdown,
            onStop: .finishHandler,
            runsOn: options.runsOn
        )
        for number in 0..<workerCount { workers.append(try startWorker(number, workerOptions, context)) }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .submit(var job, let timeout):
            job.retriesLeft = options.retries
            job.baggage = context.cell.packBaggage()
            if let timeout, options.cancelsJobWhenCallerGivesUp {
                // Strictly later than the ask's own deadline, so that the ask's timer fires first.
                job.askDeadline = context.system.timers.deadline(after: timeout).addingWithoutOverflow(1)
            }
            switch queue.submit(job) {
            case .run(let worker): send(job, to: worker, context)
            case .queued: checkForStall(context)
            case .full:
                checkForStall(context)
                job.reply(throwing: PoolError.queueFull)
            case .draining: job.reply(throwing: PoolError.draining)
            }
        case .started(let worker):
            // The worker's job may have been lost with the previous incarnation, or may still be in its mailbox.
            if let assignment = queue.assignment(of: worker) {
                workers[worker].send(.report(assignment: assignment))
            } else {
                giveWork(to: worker, context)
            }
        case .done(let worker, let assignment, let error):
            guard let job = finish(worker, assignment, context) else { break }
            if let error { failed(job, .workerFailed(error), context) }
            giveWork(to: worker, context)
        case .passed(let worker, let assignment):
            guard let job = finish(worker, assignment, context) else { break }
            failed(job, .workerEnded, context)
            giveWork(to: worker, context)
        case .overdue(let worker, let assignment):
            guard queue.assignment(of: worker) == assignment else { break }
            graceTimers[worker] = context.after(Self.grace, send: .graceOver(worker: worker, assignment: assignment))
        case .graceOver(let worker, let assignment):
            // The job may just have returned. The kill then overtakes the next job, which waits for the restart.
            if queue.assignment(of: worker) == assignment { workers[worker].kill() }
        case .callerTimedOut(let timeout): checkForStall(expiredTimeout: timeout, context)
        case .seemedStuck(let nanoseconds):
            guard let reported = stallIfReported.take() else { break }
            stall = reported
            warnOfStall(nanoseconds, context)
        case .drain: queue.drain()
        }
        if queue.isDrained { context.stop() }
    }

    /// Fails the unfinished jobs. An abandoned worker may still hold their reply tokens.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for worker in workers.indices {
            guard let assignment = queue.assignment(of: worker), let job = finish(worker, assignment, context),
                job.reply.isAwaited
            else { continue }
            job.reply(throwing: AskError.stopped(by: reason))
        }
    }

    private mutating func giveWork(to worker: Int, _ context: borrowing Context<Message>) {
        if let job = queue.pull(worker, isWanted: \.reply.isAwaited) { send(job, to: worker, context) }
    }

    /// The queue has just assigned the job to this worker.
    private mutating func send(_ job: PooledJob<Job, Output>, to worker: Int, _ context: borrowing Context<Message>) {
        guard let assignment = queue.assignment(of: worker) else { preconditionFailure("worker \(worker) has no job") }
        var attempt: JobAttempt?
        if interruptsJobs {
            let made = JobAttempt(job, options, context.system.timers) { [pool = context.myself] in
                pool.send(.overdue(worker: worker, assignment: assignment))
            }
            running.start(made, on: worker)
            attempt = made
        }
        // Only a pool whose workers all have a job can be stuck, so only the last start before that matters.
        if !queue.hasIdleWorker { stall.noteProgress(at: context.now.nanoseconds) }
        workers[worker].send(
            .perform(PoolAssignment(job: job, number: assignment, attempt: attempt)),
            with: job.baggage
        )
    }

    /// Ends an assignment and returns its job. Returns nil if `assignment` is not the worker's current one.
    private mutating func finish(
        _ worker: Int,
        _ assignment: UInt64,
        _ context: borrowing Context<Message>
    ) -> PooledJob<Job, Output>? {
        guard let job = queue.finish(worker, assignment) else { return nil }
        stallIfReported = nil
        if interruptsJobs {
            running.finish(worker)
            if let timer = graceTimers.removeValue(forKey: worker) { context.cancel(timer) }
        }
        return job
    }

    private mutating func checkForStall(expiredTimeout: Duration? = nil, _ context: borrowing Context<Message>) {
        let now = context.now.nanoseconds
        guard stallIfReported == nil, stall.isReportable(at: now), let jobs = queue.jobsIfAllRun else { return }
        for attempt in running.all { stall.noteProgress(at: attempt.interruptedAt) }
        var reported = stall
        let isAwaited = jobs.contains(where: \.reply.isAwaited)
        guard
            let length = reported.check(
                at: now,
                isAnyJobAwaited: isAwaited,
                expiredTimeout: expiredTimeout?.nanoseconds
            )
        else { return }
        // An answered ask looks like one whose caller has given up. Its worker has sent `done`, which arrives first.
        stallIfReported = reported
        context.cell.deliver(MessageSignal(Message.seemedStuck(nanoseconds: length)))
    }

    private func warnOfStall(_ nanoseconds: UInt64, _ context: borrowing Context<Message>) {
        let workers = workerCount == 1 ? "its only worker has" : "its \(workerCount) workers have"
        let text =
            "the pool \(context.myself) is stuck: \(workers) finished no job for \(nanoseconds / 1_000_000) ms, "
            + "and callers have given up. Limit the jobs with PoolOptions.jobTimeLimit, or add workers."
        let fields = [
            "actor": context.myself.path, "count": "\(workerCount)", "milliseconds": "\(nanoseconds / 1_000_000)",
        ]
        context.system.logLines.publish(LogLine(.warning, text, event: "poolStuck", fields))
    }

    private mutating func failed(
        _ job: PooledJob<Job, Output>,
        _ error: PoolError,
        _ context: borrowing Context<Message>
    ) {
        guard job.retriesLeft > 0, job.reply.isAwaited else { return job.reply(throwing: error) }
        var job = job
        job.retriesLeft -= 1
        if let worker = queue.retry(job) { send(job, to: worker, context) }
    }
}

struct PoolWorkerBehavior<Worker: PoolWorker>: Behavior {
    typealias Message = PoolWorkerMessage<Worker.Job, Worker.Output>

    let number: Int
    let pool: ActorRef<PoolMessage<Worker.Job, Worker.Output>>
    var worker: Worker

    mutating func started(_ context: borrowing Context<Message>) { pool.send(.started(worker: number)) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .perform(let assignment):
            let result = Result {
                try assignment.attempt?.begin(in: nil)
                return try worker.perform(assignment.job.job)
            }
            assignment.finish(result, worker: number, pool)
        case .report(let assignment): pool.send(.passed(worker: number, assignment: assignment))
        }
    }
}

struct AsyncPoolWorkerBehavior<Worker: AsyncPoolWorker>: AsyncBehavior {
    typealias Message = PoolWorkerMessage<Worker.Job, Worker.Output>

    let number: Int
    let pool: ActorRef<PoolMessage<Worker.Job, Worker.Output>>
    var worker: Worker

    mutating func started(_ context: borrowing Context<Message>) { pool.send(.started(worker: number)) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        switch consume message {
        case .perform(let assignment):
            let result: Result<Worker.Output, any Error>
            do {
                try assignment.attempt?.begin(in: context.handlerTask())
                result = .success(try await worker.perform(assignment.job.job))
            } catch {
                result = .failure(error)
            }
            if assignment.finish(result, worker: number, pool) { context.retireHandlerTask() }
        case .report(let assignment): pool.send(.passed(worker: number, assignment: assignment))
        }
    }
}
