/// A job and its submitter's reply token.
struct PooledJob<Job: Sendable, Output: Sendable>: Sendable {
    let job: Job
    let reply: Reply<Output>
    var retriesLeft = 0
    /// A time at which the ask has timed out, if its caller may not be there to cancel the job then.
    var askDeadline: UInt64?
    /// Set by the pool.
    var running: RunningJobs?
    /// The submitter's. Set by the pool, which may start the job while it handles another message.
    var baggage: Baggage?

    /// Reports a result to the pool, and to the submitter unless the job is retried.
    ///
    /// The worker replies directly, because a stopping pool receives no messages.
    func finish(
        _ result: Result<Output, any Error>,
        worker: Int,
        assignment: UInt64,
        _ pool: ActorRef<PoolMessage<Job, Output>>
    ) {
        // Until the pool receives `done`, an answered ask looks like one whose caller has given up.
        running?.noteProgress(at: pool.cell.system.timers.now)
        var retried: (any Error)?
        if case .failure(let error) = result, retriesLeft > 0 { retried = error }
        // Sent before the reply, so that the submitter's next job finds this worker idle.
        pool.send(.done(worker: worker, assignment: assignment, retryAfter: retried))
        if retried == nil { reply(with: result.mapError(PoolError.workerFailed)) }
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
    case drain
}

enum PoolWorkerMessage<Job: Sendable, Output: Sendable>: Sendable {
    case perform(PooledJob<Job, Output>, assignment: UInt64, JobAttempt?)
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
            job.running = running
            job.baggage = context.cell.packBaggage()
            if let timeout, options.cancelsJobWhenCallerGivesUp {
                // Strictly later than the ask's own deadline, so that the ask's timer fires first.
                job.askDeadline = context.system.timers.deadline(after: timeout).addingWithoutOverflow(1)
            }
            switch queue.submit(job) {
            case .run(let worker): send(job, to: worker, context)
            case .queued: running.logIfStuck(context.cell)
            case .full:
                running.logIfStuck(context.cell)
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
            guard let job = finish(worker, assignment) else { break }
            if let error { failed(job, .workerFailed(error), context) }
            giveWork(to: worker, context)
        case .passed(let worker, let assignment):
            guard let job = finish(worker, assignment) else { break }
            failed(job, .workerEnded, context)
            giveWork(to: worker, context)
        case .overdue(let worker, let assignment):
            guard queue.assignment(of: worker) == assignment else { break }
            context.after(Self.grace, send: .graceOver(worker: worker, assignment: assignment))
        case .graceOver(let worker, let assignment):
            // The job may just have returned. The kill then overtakes the next job, which waits for the restart.
            if queue.assignment(of: worker) == assignment { workers[worker].kill() }
        case .drain: queue.drain()
        }
        if queue.isDrained { context.stop() }
    }

    /// Fails the unfinished jobs. An abandoned worker may still hold their reply tokens.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for worker in workers.indices {
            guard let assignment = queue.assignment(of: worker), let job = finish(worker, assignment),
                job.reply.isAwaited
            else { continue }
            job.reply(throwing: AskError.stopped(by: reason))
        }
    }

    private mutating func giveWork(to worker: Int, _ context: borrowing Context<Message>) {
        if let job = queue.pull(worker, isWanted: \.reply.isAwaited) { send(job, to: worker, context) }
    }

    /// The queue has just assigned the job to this worker.
    private func send(_ job: PooledJob<Job, Output>, to worker: Int, _ context: borrowing Context<Message>) {
        guard let assignment = queue.assignment(of: worker) else { preconditionFailure("worker \(worker) has no job") }
        var attempt: JobAttempt?
        if options.jobTimeLimit != nil || options.cancelsJobWhenCallerGivesUp {
            attempt = JobAttempt(job, options, context.system.timers, running) { [pool = context.myself] in
                pool.send(.overdue(worker: worker, assignment: assignment))
            }
        }
        running.start(job.reply.token.promise, attempt, on: worker, at: context.now.nanoseconds)
        workers[worker].send(.perform(job, assignment: assignment, attempt), with: job.baggage)
    }

    /// Ends an assignment and returns its job. Returns nil if `assignment` is not the worker's current one.
    private mutating func finish(_ worker: Int, _ assignment: UInt64) -> PooledJob<Job, Output>? {
        guard let job = queue.finish(worker, assignment) else { return nil }
        running.finish(worker)
        return job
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
        case .perform(let job, let assignment, let attempt):
            var result: Result<Worker.Output, any Error>
            do {
                if let attempt, !attempt.begin(in: nil) { throw CancellationError() }
                result = .success(try worker.perform(job.job))
            } catch {
                result = .failure(error)
            }
            if let error = attempt?.end().error { result = .failure(error) }
            job.finish(result, worker: number, assignment: assignment, pool)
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
        case .perform(let job, let assignment, let attempt):
            var result: Result<Worker.Output, any Error>
            do {
                if let attempt, !attempt.begin(in: context.handlerTask()) { throw CancellationError() }
                result = .success(try await worker.perform(job.job))
            } catch {
                result = .failure(error)
            }
            if let end = attempt?.end(), end.isInterrupted {
                context.retireHandlerTask()
                if let error = end.error { result = .failure(error) }
            }
            job.finish(result, worker: number, assignment: assignment, pool)
        case .report(let assignment): pool.send(.passed(worker: number, assignment: assignment))
        }
    }
}
