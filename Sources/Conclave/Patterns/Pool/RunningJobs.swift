/// Decides when to report that a pool is stuck. A plain value: the caller passes the time, in nanoseconds.
struct PoolStall {
    /// Shorter stalls are not reported.
    static var minimumNanoseconds: UInt64 { 100_000_000 }
    /// The minimum time between two reports.
    static var pauseNanoseconds: UInt64 { 10_000_000_000 }

    private var lastProgress: UInt64 = 0
    private var lastReport: UInt64?

    /// A job has started, has returned, or was just interrupted and should return soon.
    mutating func noteProgress(at now: UInt64) { lastProgress = max(lastProgress, now) }

    /// Called while all workers are busy. Returns the length of the stall if it must be reported, once for each stall.
    ///
    /// - Parameters:
    ///   - now: the time.
    ///   - isAnyJobAwaited: whether a caller still waits for one of the running jobs.
    ///   - expiredTimeout: the timeout of a caller that has just timed out.
    mutating func check(at now: UInt64, isAnyJobAwaited: Bool, expiredTimeout: UInt64?) -> UInt64? {
        let length = now - min(now, lastProgress)
        guard length >= Self.minimumNanoseconds else { return nil }
        // Long jobs are no fault while their callers wait and the other callers can wait too.
        guard !isAnyJobAwaited || length >= expiredTimeout ?? .max else { return nil }
        if let lastReport, lastReport > lastProgress || now < lastReport + Self.pauseNanoseconds { return nil }
        lastReport = now
        return length
    }
}

/// The job of each worker of a pool. The pool writes it, and callers that give up read it.
///
/// So the pool needs no timer and no message to find out that it is stuck.
final class RunningJobs: Sendable {
    private struct Entry {
        /// Not the reply token, which must be released when the pool ends.
        let ask: AskPromise
        let attempt: JobAttempt?
    }

    private struct State {
        var entries: [Entry?]
        var busyWorkers = 0
        var stall = PoolStall()
    }

    /// Held by the pool's behaviour alone. Removes the entries however the pool ends, because they form reference
    /// cycles: an ask's closure may own the pool.
    final class Ownership {
        private let jobs: RunningJobs

        init(of jobs: RunningJobs) { self.jobs = jobs }

        deinit { for worker in jobs.state.withLock({ $0.entries.indices }) { jobs.finish(worker) } }
    }

    private let state: Guarded<State>

    init(workers: Int) { state = Guarded(State(entries: Array(repeating: nil, count: workers))) }

    func start(_ ask: AskPromise, _ attempt: JobAttempt?, on worker: Int, at now: UInt64) {
        state.withLock { state in
            state.entries[worker] = Entry(ask: ask, attempt: attempt)
            state.busyWorkers += 1
            state.stall.noteProgress(at: now)
        }
    }

    func finish(_ worker: Int) {
        let entry = state.withLock { state in
            if state.entries[worker] != nil { state.busyWorkers -= 1 }
            return state.entries[worker].take()
        }
        entry?.attempt?.end()
    }

    func noteProgress(at now: UInt64) { state.withLock { $0.stall.noteProgress(at: now) } }

    /// Called after an ask of `pool` has failed with `error`. Does nothing unless the caller has given up.
    func askFailed(_ error: any Error, timeout: Duration, of pool: ActorCell) {
        let hasTimedOut = if case AskError.timeout = error { true } else { false }
        guard hasTimedOut || error is CancellationError else { return }
        let attempts = state.withLock { $0.entries.compactMap { $0?.ask.isPending == false ? $0?.attempt : nil } }
        for attempt in attempts { attempt.cancelIfUnwanted() }
        if hasTimedOut { logIfStuck(pool, expiredTimeout: timeout) }
    }

    func logIfStuck(_ pool: ActorCell, expiredTimeout: Duration? = nil) {
        let now = pool.system.timers.now
        let stall: (nanoseconds: UInt64, workers: Int)? = state.withLock { state in
            guard state.busyWorkers == state.entries.count else { return nil }
            let isAwaited = state.entries.contains { $0?.ask.isPending == true }
            let length = state.stall.check(
                at: now,
                isAnyJobAwaited: isAwaited,
                expiredTimeout: expiredTimeout?.nanoseconds
            )
            guard let length else { return nil }
            return (length, state.busyWorkers)
        }
        guard let stall else { return }
        let workers = stall.workers == 1 ? "its only worker has" : "its \(stall.workers) workers have"
        let text =
            "the pool \(pool.path) is stuck: \(workers) finished no job for \(stall.nanoseconds / 1_000_000) ms, "
            + "and callers have given up. Limit the jobs with PoolOptions.jobTimeLimit, or add workers."
        let fields = [
            "actor": pool.path, "count": "\(stall.workers)", "milliseconds": "\(stall.nanoseconds / 1_000_000)",
        ]
        pool.system.logLines.publish(LogLine(.warning, text, event: "poolStuck", fields))
    }
}
