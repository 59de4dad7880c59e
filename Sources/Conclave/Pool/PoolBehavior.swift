/// A job and its submitter's reply token.
struct PooledJob<Job: Sendable, Output: Sendable>: Sendable {
    let job: Job
    let reply: Reply<Output>
    var failures = 0
    /// A new one for each try.
    var outcome = JobOutcome<Output>()
}

/// The result of a job, for a pool that is stopping and receives no more messages.
final class JobOutcome<Output: Sendable>: Sendable {
    let result = Guarded<Result<Output, any Error>?>(nil)
}

enum PoolMessage<Job: Sendable, Output: Sendable>: Sendable {
    case submit(PooledJob<Job, Output>)
    /// A worker has started or restarted.
    case started(worker: Int)
    /// A worker has finished its job, or the job threw. The worker wants another.
    case done(worker: Int, assignment: UInt64, Result<Output, any Error>)
    /// The answer to `PoolWorkerMessage.report`.
    case passed(worker: Int, assignment: UInt64)
    case drain
}

enum PoolWorkerMessage<Job: Sendable, Output: Sendable>: Sendable {
    case perform(Job, assignment: UInt64, JobOutcome<Output>)
    /// Sent to a restarted worker. The job of this assignment is lost unless the worker has finished it before this
    /// message.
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
        case .submit(let job):
            switch queue.submit(job) {
            case .run(let worker): send(job, to: worker)
            case .queued: break
            case .full: job.reply(throwing: PoolError.queueFull)
            case .draining: job.reply(throwing: PoolError.draining)
            }
        case .started(let worker):
            // Its job may have ended with the last incarnation, or may still be in its mailbox.
            if let assignment = queue.assignment(of: worker) {
                workers[worker].send(.report(assignment: assignment))
            } else {
                giveWork(to: worker)
            }
        case .done(let worker, let assignment, let result):
            guard let job = queue.finish(worker, assignment) else { break }
            switch result {
            case .success(let output): job.reply(output)
            case .failure(let error): failed(job, .workerFailed(error))
            }
            giveWork(to: worker)
        case .passed(let worker, let assignment):
            guard let job = queue.finish(worker, assignment) else { break }
            failed(job, .workerEnded)
            giveWork(to: worker)
        case .drain: queue.drain()
        }
        if queue.isDrained { context.stop() }
    }

    /// Replies for the jobs that the workers finished while they stopped.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for worker in workers.indices {
            guard let assignment = queue.assignment(of: worker), let job = queue.finish(worker, assignment),
                let result = job.outcome.result.withLock({ $0 })
            else { continue }
            job.reply(with: result.mapError(PoolError.workerFailed))
        }
    }

    private mutating func giveWork(to worker: Int) {
        if let job = queue.pull(worker, isWanted: \.reply.isAwaited) { send(job, to: worker) }
    }

    /// The queue has just assigned the job to this worker.
    private func send(_ job: PooledJob<Job, Output>, to worker: Int) {
        guard let assignment = queue.assignment(of: worker) else { preconditionFailure("worker \(worker) has no job") }
        workers[worker].send(.perform(job.job, assignment: assignment, job.outcome))
    }

    private mutating func failed(_ job: PooledJob<Job, Output>, _ error: PoolError) {
        guard job.failures < options.retries, job.reply.isAwaited else { return job.reply(throwing: error) }
        var job = job
        job.failures += 1
        job.outcome = JobOutcome()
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
        case .perform(let job, let assignment, let outcome):
            let result: Result<Worker.Output, any Error>
            do { result = .success(try worker.perform(job)) } catch { result = .failure(error) }
            outcome.result.withLock { $0 = result }
            pool.send(.done(worker: number, assignment: assignment, result))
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
        case .perform(let job, let assignment, let outcome):
            let result: Result<Worker.Output, any Error>
            do { result = .success(try await worker.perform(job)) } catch { result = .failure(error) }
            outcome.result.withLock { $0 = result }
            pool.send(.done(worker: number, assignment: assignment, result))
        case .report(let assignment): pool.send(.passed(worker: number, assignment: assignment))
        }
    }
}
