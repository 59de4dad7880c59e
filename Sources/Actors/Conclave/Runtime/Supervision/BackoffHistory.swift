/// The backoff of one actor, across its incarnations. Times are in nanoseconds.
final class BackoffHistory {
    let backoff: RestartBackoff
    /// See `SpawnOptions.restartsWithoutLimit`.
    let isUnlimited: Bool
    private var delays: Backoff
    private var startedAt: UInt64 = 0

    init(_ backoff: RestartBackoff, isUnlimited: Bool = false) {
        self.backoff = backoff
        self.isUnlimited = isUnlimited
        delays = Backoff(
            minimum: backoff.minimum,
            maximum: backoff.maximum,
            jitter: backoff.jitter,
            quietTime: backoff.quietTime
        )
    }

    func recordStart(at now: UInt64) { startedAt = now }

    /// Records a failure at `now`. Returns how long the next start must wait.
    func delay(at now: UInt64, random: UInt64) -> UInt64 {
        delays.next(afterLifetime: .nanoseconds(now &- startedAt), random: random).nanoseconds
    }
}
