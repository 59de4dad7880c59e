/// Lets a repeated warning through at most once in an interval. Times are nanoseconds of a monotonic clock.
package struct WarningLimit: Sendable {
    /// Nil until the first call of `allows`.
    private var quietUntil: UInt64?

    package init() {}

    /// Whether to warn now. If so, the interval begins.
    ///
    /// - Parameter grace: how long after the first call no warning is allowed.
    package mutating func allows(at now: UInt64, every interval: UInt64, grace: UInt64 = 0) -> Bool {
        if quietUntil == nil { quietUntil = now.addingWithoutOverflow(grace) }
        if isQuiet(at: now) { return false }
        quietUntil = now.addingWithoutOverflow(interval)
        return true
    }

    /// Whether an interval or the grace has begun and not ended.
    package func isQuiet(at now: UInt64) -> Bool { now < quietUntil ?? 0 }
}
