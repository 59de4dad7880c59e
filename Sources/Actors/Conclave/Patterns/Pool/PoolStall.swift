/// Decides when to report that a pool is stuck. A plain value: the caller passes the time, in nanoseconds.
///
/// The pool checks when a job finds no free worker, and when a caller times out.
struct PoolStall {
    /// Shorter stalls are not reported.
    static var minimumNanoseconds: UInt64 { 100_000_000 }
    /// The minimum time between two reports.
    static var pauseNanoseconds: UInt64 { 10_000_000_000 }

    private var lastProgress: UInt64 = 0
    /// A stall is reported only once, however long it lasts.
    private var lastReport: UInt64 = 0
    private var reports = WarningLimit()

    /// A job has started, has returned, or was just interrupted and should return soon.
    mutating func recordProgress(at now: UInt64) { lastProgress = max(lastProgress, now) }

    mutating func recordReport(at time: UInt64) {
        if reports.allows(at: time, every: Self.pauseNanoseconds) { lastReport = time }
    }

    /// Whether the stall is long enough to be reported, and neither it nor another has been reported lately.
    func isReportable(at now: UInt64) -> Bool {
        if lastReport > lastProgress || reports.isQuiet(at: now) { return false }
        return now - min(now, lastProgress) >= Self.minimumNanoseconds
    }

    /// Called while all workers are busy. Returns the length of the stall if it must be reported.
    ///
    /// - Parameters:
    ///   - isAnyJobAwaited: whether a caller still waits for one of the running jobs.
    ///   - expiredTimeout: the timeout of a caller that has just timed out.
    func check(at now: UInt64, isAnyJobAwaited: Bool, expiredTimeout: UInt64?) -> UInt64? {
        guard isReportable(at: now) else { return nil }
        let length = now - lastProgress
        // Long jobs are no fault while their callers wait and the other callers can wait too.
        return !isAnyJobAwaited || length >= expiredTimeout ?? .max ? length : nil
    }
}
