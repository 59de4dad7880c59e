/// Spaces the claims of a kind so that they keep a `JobRate`: the generic cell rate algorithm. A pure value.
///
/// Each claim has a scheduled time, at least `interval` after the previous one. It is granted from then on, and counts
/// as at most `slack` late. So N + 1 claims span at least N intervals less the slack.
@usableFromInline
package struct JobRateLimiter: Equatable, Sendable {
    /// Above each interval and slack.
    static let limit: Microseconds = 90_000_000_000

    let interval: Microseconds
    /// Lets a command grant the claims that became due while it travelled.
    let slack: Microseconds

    package init(interval: Microseconds, slack: Microseconds) {
        self.interval = interval
        self.slack = slack
    }

    /// When a runner may claim. Runners get a head start in turns, so that the leader does not win each claim.
    ///
    /// - Parameter last: the scheduled time of the previous claim.
    func allowsClaim(after last: Microseconds, by process: ServerProcess, among runners: [ServerProcess])
        -> Microseconds
    {
        let isFirst = last.count.mixed % UInt64(runners.count) == UInt64(runners.count { $0 < process })
        return last + interval + (isFirst ? 0 : slack / 2)
    }

    /// The scheduled time of a claim that is granted now.
    func schedule(after last: Microseconds?, at now: Microseconds) -> Microseconds {
        last.map { max($0 + interval, now.since(slack)) } ?? now
    }
}
