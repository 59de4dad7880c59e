/// A job and its submitter's reply token, without their types. So the pool's code needs no generic metadata.
@usableFromInline
class PooledJob: @unchecked Sendable {
    // SAFETY: only the pool's actor changes the variables, while the job is neither queued nor assigned. Workers read
    // them under the shared queue's lock, which also guards the two times. So they need no exclusivity checks.
    final let ask: AskPromise
    /// Nil without `PoolOptions.cancelsJobWhenCallerGivesUp`.
    final let canceller: JobCanceller?
    @exclusivity(unchecked) final var retriesLeft = 0
    /// A time at which the ask has timed out, if its caller may not be there to cancel the job then.
    @exclusivity(unchecked) final var askDeadline: UInt64?
    /// The submitter's. Set by the pool, which may start the job while it handles another message.
    @exclusivity(unchecked) final var baggage: Baggage?
    /// See `StartRule`.
    @exclusivity(unchecked) final var due: UInt64
    /// When the latest attempt began. Nil before the first.
    @exclusivity(unchecked) final var startedAt: UInt64?

    @usableFromInline
    init(_ ask: AskPromise, timeout: Duration, _ canceller: JobCanceller?) {
        // The submitter reads the clock, because the pool's actor limits the rate of all jobs.
        let timeout = timeout.nanoseconds
        due = ask.withAsked { $0.now }.addingWithoutOverflow(timeout - StartRule.margin(of: timeout))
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
    init(_ job: Job, _ reply: Reply<Output>, timeout: Duration, _ canceller: JobCanceller?) {
        self.job = job
        self.reply = reply
        super.init(reply.token.promise, timeout: timeout, canceller)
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
        var rule = StartRule()
        /// The pool was told to stop, or has ended. Workers no longer take jobs themselves.
        var isStopping = false
        /// The queue has no workers any longer.
        var hasEnded = false

        /// - Parameter skipped: gets the jobs that must not start. Call `refuse` for them outside the lock.
        mutating func pull(_ worker: Int, at now: UInt64, skipping skipped: inout [PooledJob]) -> PooledJob? {
            if queue.waitingCount == 0 { rule.recordEmpty() }
            let job = queue.pull(worker) { [rule] job in
                if job.isAwaited, job.startedAt != nil || rule.allows(due: job.due, at: now) { return true }
                skipped.append(job)
                return false
            }
            job?.startedAt = now
            return job
        }

        mutating func finish(_ worker: Int, _ assignment: UInt64, at now: UInt64) -> PooledJob? {
            guard let job = queue.finish(worker, assignment) else { return nil }
            rule.recordEnd(due: job.due, from: job.startedAt ?? now, to: now)
            return job
        }

        /// Returns whether the job still waits for its first attempt. If so, no worker will start it.
        func bar(_ ticket: UInt64) -> Bool {
            guard let job = queue.waitingJob(ticket) else { return false }
            job.due = 0
            return true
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

extension [PooledJob] {
    /// Fails the skipped jobs whose callers still wait.
    func refuse() { for job in self where job.isAwaited { job.fail(TooLate(in: ObjectIdentifier(job.ask.asked))) } }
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
