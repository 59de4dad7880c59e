/// The delay before a restart: `min(maximum, minimum · 2ⁿ)` after n earlier consecutive failures, minus jitter.
///
/// ```swift
/// var patient = SpawnOptions(restart: .permanent, backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(10)))
/// patient.restartsWithoutLimit = true
/// try system.spawn("patient-rates", options: patient) { Rates() }
/// ```
///
/// Messages wait meanwhile. The count starts again when an incarnation has lasted for `quietTime`.
/// The restarts count toward the parent's `RestartIntensity`, unless you set `SpawnOptions.restartsWithoutLimit`.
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
    ///
    /// - Parameters:
    ///   - minimum: the delay after the first failure, above zero.
    ///   - maximum: the longest delay, at least `minimum`.
    ///   - jitter: the largest fraction, 0 to 1, that is randomly taken off a delay.
    ///   - quietTime: how long an incarnation must run before the delay returns to `minimum`.
    public init(_ minimum: Duration, upTo maximum: Duration, jitter: Double = 0.2, quietTime: Duration? = nil) {
        precondition(minimum > .zero && minimum <= maximum, "a backoff needs 0 < minimum <= maximum")
        precondition((0...1).contains(jitter), "the jitter of a backoff must be between 0 and 1")
        self.minimum = minimum
        self.maximum = maximum
        self.jitter = jitter
        self.quietTime = quietTime ?? maximum * 2
    }
}
