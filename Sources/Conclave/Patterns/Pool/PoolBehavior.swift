/// A job and its submitter's reply token.
struct PooledJob<Job: Sendable, Output: Sendable>: Sendable {
    let job: Job
    let reply: Reply<Output>
    var retriesLeft = 0

    /// Reports a result to the pool, and to the submitter unless the job is retried.
    ///
    /// The worker replies directly, because a stopping pool receives no messages.
    func finish(
        _ result: Result<Output, any Error>,
        worker: Int,
        assignment: UInt64,
        _ pool: ActorRef<PoolMessage<Job, Output>>
    ) {
        var retried: (any Error)?
        if case .failure(let error) = result, retriesLeft > 0 { retried = error }
        // Sent before the reply, so that the submitter's next job finds this worker idle.
        pool.send(.done(worker: worker, assignment: assignment, retryAfter: retried))
        if retried == nil { reply(with: result.mapError(PoolError.workerFailed)) }
    }
}

enum PoolMessage<Job: Sendable, Output: Sendable>: Sendable {
    case submit(PooledJob<Job, Output>)
    /// A worker has started or restarted.
    case started(worker: Int)
    /// A worker has finished its job, or the job threw. The worker wants another.
    case done(worker: Int, assignment: UInt64, retryAfter: (any Error)?)
    /// The answer to `PoolWorkerMessage.report`.
    case passed(worker: Int, assignment: UInt64)
    case drain
}

enum PoolWorkerMessage<Job: Sendable, Output: Sendable>: Sendable {
    case perform(PooledJob<Job, Output>, assignment: UInt64)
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

    private let options: PoolOptions
    private let startWorker: WorkerStart<Job, Output>
    private let workerCount: Int
    private var queue: PoolQueue<PooledJob<Job, Output>>
    private var workers: [ActorRef<PoolWorkerMessage<Job, Output>>] = []

    init(workers: Int, options: PoolOptions, startWorker: @escaping WorkerStart<Job, Output>) {
        self.options = options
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
        case .submit(var job):
            job.retriesLeft = options.retries
            switch queue.submit(job) {
            case .run(let worker): send(job, to: worker)
            case .queued: break
            case .full: job.reply(throwing: PoolError.queueFull)
            case .draining: job.reply(throwing: PoolError.draining)
            }
        case .started(let worker):
            // The worker's job may have been lost with the previous incarnation, or may still be in its mailbox.
            if let assignment = queue.assignment(of: worker) {
                workers[worker].send(.report(assignment: assignment))
            } else {
                giveWork(to: worker)
            }
        case .done(let worker, let assignment, let error):
            guard let job = queue.finish(worker, assignment) else { break }
            if let error { failed(job, .workerFailed(error)) }
            giveWork(to: worker)
        case .passed(let worker, let assignment):
            guard let job = queue.finish(worker, assignment) else { break }
            failed(job, .workerEnded)
            giveWork(to: worker)
        case .drain: queue.drain()
        }
        if queue.isDrained { context.stop() }
    }

    /// Fails the unfinished jobs. An abandoned worker may still hold their reply tokens.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for worker in workers.indices {
            guard let assignment = queue.assignment(of: worker), let job = queue.finish(worker, assignment),
                job.reply.isAwaited
            else { continue }
            job.reply(throwing: AskError.stopped(by: reason))
        }
    }

    private mutating func giveWork(to worker: Int) {
        if let job = queue.pull(worker, isWanted: \.reply.isAwaited) { send(job, to: worker) }
    }

    /// The queue has just assigned the job to this worker.
    private func send(_ job: PooledJob<Job, Output>, to worker: Int) {
        guard let assignment = queue.assignment(of: worker) else { preconditionFailure("worker \(worker) has no job") }
        workers[worker].send(.perform(job, assignment: assignment))
    }

    private mutating func failed(_ job: PooledJob<Job, Output>, _ error: PoolError) {
        guard job.retriesLeft > 0, job.reply.isAwaited else { return job.reply(throwing: error) }
        var job = job
        job.retriesLeft -= 1
        if let worker = queue.retry(job) { send(job, to: worker) }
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
        case .perform(let job, let assignment):
            let result: Result<Worker.Output, any Error>
            do { result = .success(try worker.perform(job.job)) } catch { result = .failure(error) }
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
        case .perform(let job, let assignment):
            let result: Result<Worker.Output, any Error>
            do { result = .success(try await worker.perform(job.job)) } catch { result = .failure(error) }
            job.finish(result, worker: number, assignment: assignment, pool)
        case .report(let assignment): pool.send(.passed(worker: number, assignment: assignment))
        }
    }
}
