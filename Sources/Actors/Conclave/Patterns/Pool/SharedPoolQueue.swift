/// A job and its submitter's reply token, without their types. So the pool's code needs no generic metadata.
@usableFromInline
class PooledJob: @unchecked Sendable {
    // SAFETY: only the pool's actor changes the variables, while the job is neither queued nor assigned. Workers read
    // them under the shared queue's lock. So they need no exclusivity checks.
    final let ask: AskPromise
    /// Nil without `PoolOptions.cancelsJobWhenCallerGivesUp`.
    final let canceller: JobCanceller?
    @exclusivity(unchecked) final var retriesLeft = 0
    /// A time at which the ask has timed out, if its caller may not be there to cancel the job then.
    @exclusivity(unchecked) final var askDeadline: UInt64?
    /// The submitter's. Set by the pool, which may start the job while it handles another message.
    @exclusivity(unchecked) final var baggage: Baggage?

    @usableFromInline
    init(_ ask: AskPromise, _ canceller: JobCanceller?) {
        self.ask = ask
        self.canceller = canceller
    }

    final var isAwaited: Bool { ask.isPending }

    @usableFromInline func fail(_ error: any Error) { fatalError("PooledJob.fail is abstract") }
}

@usableFromInline
final class TypedJob<Job: Sendable, Output: Sendable>: PooledJob, @unchecked Sendable {
    // SAFETY: constant.
    @usableFromInline let job: Job
    @usableFromInline let reply: Reply<Output>

    @inlinable
    init(_ job: Job, _ reply: Reply<Output>, _ canceller: JobCanceller?) {
        self.job = job
        self.reply = reply
        super.init(reply.token.promise, canceller)
    }

    @usableFromInline override func fail(_ error: any Error) { reply(throwing: error) }
}

/// The queue of a pool, which its actor and its workers share.
///
/// The actor adds jobs and gives them to idle workers. A worker whose job has succeeded takes the next one itself, so a
/// busy pool needs no message between the two. See `PoolSlot.pullNext`.
final class SharedPoolQueue: Sendable, Unreflected {
    struct State {
        var queue: PoolQueue<PooledJob>
        var stall = PoolStall()
        /// The pool was told to stop, or has ended. Workers no longer take jobs themselves.
        var isStopping = false
        /// The queue has no workers any longer.
        var hasEnded = false

        /// - Parameter skipped: gets the jobs whose callers have given up. Release them outside the lock.
        mutating func pull(_ worker: Int, skipping skipped: inout [PooledJob]) -> PooledJob? {
            queue.pull(worker) { job in
                if job.isAwaited { return true }
                skipped.append(job)
                return false
            }
        }
    }

    private let state: Guarded<State>
    /// The attempt of each worker, if the pool interrupts jobs.
    private let running: Guarded<[JobAttempt?]>

    init(workers: Int, limit: Int) {
        state = Guarded(State(queue: PoolQueue(workers: workers, limit: limit)))
        running = Guarded(Array(repeating: nil, count: workers))
    }

    func withLock<Result: Sendable>(_ body: (inout State) -> Result) -> Result { state.withLock { body(&$0) } }

    func assignment(of worker: Int) -> UInt64? { withLock { $0.queue.assignment(of: worker) } }

    func start(_ attempt: JobAttempt, on worker: Int) { running.withLock { $0[worker] = attempt } }

    func endAttempt(of worker: Int) { running.withLock { $0[worker].take() }?.end() }

    func endAttempts() { for worker in running.withLock({ $0.indices }) { endAttempt(of: worker) } }
}

/// Held by the pool's behaviour alone. Releases all jobs and attempts however the pool ends.
///
/// That fails their asks. It also ends reference cycles, because an ask's closure may own the pool.
final class PoolOwnership {
    private let sharedQueue: SharedPoolQueue

    init(_ sharedQueue: SharedPoolQueue) { self.sharedQueue = sharedQueue }

    deinit {
        sharedQueue.endAttempts()
        // Returns the jobs, so that they are released outside the lock.
        _ = sharedQueue.withLock { state in
            defer {
                state.queue = PoolQueue(workers: 0, limit: 0)
                state.isStopping = true
                state.hasEnded = true
            }
            return state.queue
        }
    }
}
