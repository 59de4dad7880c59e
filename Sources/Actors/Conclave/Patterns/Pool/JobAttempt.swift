/// How far one attempt at a job has come. A plain value.
///
///     assigned ──► running ──► cancelled ──► overdue
///                     └─────────────────────────▲        each phase ──► over
enum AttemptPhase {
    /// The job is in its worker's mailbox.
    case assigned
    case running
    /// The caller has given up, and the job has not returned yet.
    case cancelled
    /// The time limit has passed, and the job has not returned yet.
    case overdue
    /// The job has returned, or its worker has ended.
    case over

    // Each event returns whether it takes effect.

    mutating func begin() -> Bool { move(to: .running, if: self == .assigned) }
    mutating func cancel() -> Bool { move(to: .cancelled, if: self == .running) }
    mutating func expire() -> Bool { move(to: .overdue, if: self == .running || self == .cancelled) }

    /// Returns the phase in which the attempt ended.
    mutating func end() -> AttemptPhase { exchange(&self, with: .over) }

    private mutating func move(to next: AttemptPhase, if isAllowed: Bool) -> Bool {
        if isAllowed { self = next }
        return isAllowed
    }
}

/// Interrupts one attempt at a job, at its time limit or when its caller gives up.
///
/// It needs no message to the pool for that, so it also works while the pool stops.
final class JobAttempt: Sendable {
    private struct State {
        var phase = AttemptPhase.assigned
        /// The worker's task; nil if the worker is synchronous.
        var task: Task<Void, Never>?
        var timers: [TimerCallback] = []
    }

    private let state = Guarded(State())
    private let options: PoolOptions
    private let timers: TimerService
    /// An interruption counts as progress there. It is recorded under the lock of `state`, so that a caller that finds
    /// its job interrupted causes no warning of a stall.
    private let sharedQueue: SharedPoolQueue
    private let ask: AskPromise
    private let askDeadline: UInt64?
    private let isLast: Bool
    private let onOverdue: @Sendable () -> Void

    init(
        _ job: PooledJob,
        _ options: PoolOptions,
        _ timers: TimerService,
        _ sharedQueue: SharedPoolQueue,
        onOverdue: @escaping @Sendable () -> Void
    ) {
        self.options = options
        self.timers = timers
        self.sharedQueue = sharedQueue
        self.onOverdue = onOverdue
        ask = job.ask
        askDeadline = job.askDeadline
        isLast = job.retriesLeft == 0
    }

    /// Starts the time limit, or throws if the worker must skip the job. The worker calls `end` in either case.
    func begin(in task: Task<Void, Never>?) throws(CancellationError) {
        var due: [(timer: TimerCallback, deadline: UInt64)] = []
        if let limit = options.jobTimeLimit {
            due.append((TimerCallback { [weak self] _ in self?.expire(limit) }, timers.deadline(after: limit)))
        }
        if let askDeadline { due.append((TimerCallback { [weak self] _ in self?.cancelIfUnwanted() }, askDeadline)) }
        let entries = due.map(\.timer)
        let begins = state.withLock { state in
            guard state.phase.begin() else { return false }
            state.task = task
            state.timers = entries
            return true
        }
        // A caller settles its ask before it takes the lock. So either it finds the job running, or this check fails.
        guard begins, !isUnwanted else { throw CancellationError() }
        for (timer, deadline) in due { timers.add(timer, deadline: deadline) }
        // If this worker was abandoned, the pool may have called `end` before the timers were added.
        guard state.withLock({ $0.phase == .over }) else { return }
        for entry in entries { timers.cancel(entry) }
        throw CancellationError()
    }

    /// Cancels the job's task if its caller has given up and the options say so.
    func cancelIfUnwanted() {
        guard isUnwanted else { return }
        let now = timers.now
        let task: Task<Void, Never>? = state.withLock { state in
            guard state.phase.cancel(), let task = state.task else { return nil }
            sharedQueue.withLock { $0.stall.recordProgress(at: now) }
            return task
        }
        task?.cancel()
    }

    /// Returns whether the task was or is about to be cancelled, and the error that replaces the job's result.
    @discardableResult
    func end() -> (isInterrupted: Bool, error: JobTimeLimitExceeded?) {
        let (phase, entries, _) = state.withLock { state in
            (state.phase.end(), exchange(&state.timers, with: []), state.task.take())
        }
        for entry in entries { timers.cancel(entry) }
        let error = phase == .overdue ? options.jobTimeLimit.map(JobTimeLimitExceeded.init) : nil
        return (phase != .running, error)
    }

    private var isUnwanted: Bool { options.cancelsJobWhenCallerGivesUp && !ask.isPending }

    private func expire(_ limit: Duration) {
        let now = timers.now
        let (expires, task) = state.withLock { state in
            sharedQueue.withLock { $0.stall.recordProgress(at: now) }
            return (state.phase.expire(), state.task)
        }
        guard expires else { return }
        onOverdue()
        if isLast { ask.end(throwing: PoolError.workerFailed(JobTimeLimitExceeded(limit: limit))) }
        task?.cancel()
    }
}

/// Leads a caller that gives up to the current attempt at its job.
@usableFromInline
final class JobCanceller: Sendable {
    private struct State {
        /// Weak, because the attempt retains the ask, whose closure may retain this object.
        weak var attempt: JobAttempt?
    }

    private let state = Guarded(State())

    /// Called before the attempt begins.
    func follow(_ attempt: JobAttempt) { state.withLock { $0.attempt = attempt } }

    func cancel() { state.withLock { $0.attempt }?.cancelIfUnwanted() }
}

// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
extension Context {
    /// The task of the running asynchronous handler.
    @inline(never)
    func handlerTask() -> Task<Void, Never>? { call { $0.sideTable?.handler } ?? nil }

    /// Ends that task when the handler returns. The next message gets a new task, which is not cancelled.
    @inline(never)
    func retireHandlerTask() { call { $0.incarnation.pointee.needsAttention = true } }
}
