/// The delay before a restart: `min(maximum, minimum · 2ⁿ)` after n earlier consecutive failures, minus jitter.
///
/// Messages wait meanwhile. The count starts again when an incarnation has lasted for `quietTime`.
public struct RestartBackoff: Hashable, Sendable {
    /// The wait after the first failure.
    public var minimum: Duration
    /// The longest wait.
    public var maximum: Duration
    /// The largest fraction (0 to 1) randomly taken off a delay, to spread out actors that failed together.
    public var jitter: Double
    /// How long an incarnation must run to reset the failure count.
    public var quietTime: Duration

    /// Makes a backoff from `minimum` to `maximum`, with `quietTime` defaulting to twice the maximum.
    public init(_ minimum: Duration, upTo maximum: Duration, jitter: Double = 0.2, quietTime: Duration? = nil) {
        precondition(minimum > .zero && minimum <= maximum, "a backoff needs 0 < minimum <= maximum")
        precondition((0...1).contains(jitter), "the jitter of a backoff must be between 0 and 1")
        self.minimum = minimum
        self.maximum = maximum
        self.jitter = jitter
        self.quietTime = quietTime ?? maximum * 2
    }

    /// Nanoseconds to wait after `failures` earlier ones in a row. `random` is any number.
    func delay(after failures: Int, random: UInt64) -> UInt64 {
        let cap = maximum.nanoseconds
        let least = minimum.nanoseconds
        let doubled = failures < least.leadingZeroBitCount ? least << failures : .max
        let delay = min(cap, doubled)
        let share = Double(random >> 11) * 0x1p-53  // in 0..<1
        return delay - UInt64(Double(delay) * jitter * share)
    }
}

final class BackoffHistory {
    let backoff: RestartBackoff
    private var failures = 0
    private var startedAt: UInt64 = 0

    init(_ backoff: RestartBackoff) { self.backoff = backoff }

    func noteStart(at now: UInt64) { startedAt = now }

    /// Notes a failure at `now`. Returns how many nanoseconds the next start must wait.
    func delay(at now: UInt64, random: UInt64) -> UInt64 {
        if now &- startedAt >= backoff.quietTime.nanoseconds { failures = 0 }
        defer { failures += 1 }
        return backoff.delay(after: failures, random: random)
    }
}
