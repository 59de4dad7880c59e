/// Delays that double with each consecutive failure, up to a maximum.
package struct Backoff: Equatable, Sendable {
    /// The first delay, before jitter.
    package let minimum: Duration
    package let maximum: Duration
    /// The largest fraction (0 to 1) randomly taken off a delay, so that attempts that failed together spread out.
    private let jitter: Double
    /// An attempt that lasted this long counts as a success. Nil if only `reset` ends a series of failures.
    private let quietTime: Duration?
    private var failures = 0

    package init(minimum: Duration, maximum: Duration, jitter: Double = 0, quietTime: Duration? = nil) {
        self.minimum = minimum
        self.maximum = maximum
        self.jitter = jitter
        self.quietTime = quietTime
    }

    /// Counts a failure. Returns `min(maximum, minimum · 2ⁿ)` after n earlier ones, minus jitter.
    ///
    /// - Parameters:
    ///   - lifetime: how long the attempt lasted.
    ///   - random: any number. 0 means no jitter.
    package mutating func next(afterLifetime lifetime: Duration = .zero, random: UInt64 = 0) -> Duration {
        if let quietTime, lifetime >= quietTime { reset() }
        defer { failures += 1 }
        return delay(afterFailures: failures, random: random)
    }

    /// What `next` returns after this many earlier failures, for a caller that counts them itself.
    package func delay(afterFailures failures: Int, random: UInt64 = 0) -> Duration {
        let least = minimum.nanoseconds
        let doubled = failures < least.leadingZeroBitCount ? least << failures : .max
        let delay = min(maximum.nanoseconds, doubled)
        let share = Double(random >> 11) * 0x1p-53  // in 0..<1
        return .nanoseconds(delay - UInt64(Double(delay) * jitter * share))
    }

    package mutating func reset() { failures = 0 }
}
