import ConclaveClusterState

/// How many attempts of one kind of job may begin in a period, on all servers together.
///
/// ```swift
/// let options = JobOptions(rate: JobRate(10, per: .seconds(1)))
/// try cluster.run(Charge.self, options: options) { job, attempt in try await charge(job.cents, attempt.key) }
/// ```
///
/// The attempts are spread evenly over the period. They reach about 95% of the rate if a commit takes less than a
/// twentieth of the period, and less than 200 ms. A granted attempt counts even if its server does not begin it.
public struct JobRate: Hashable, Sendable {
    /// 1 to 1,000,000. Retries count too.
    public let starts: Int
    /// 100 ms to one day.
    public let period: Duration

    /// Makes a rate. `ActorCluster.run` checks it.
    public init(_ starts: Int, per period: Duration) {
        self.starts = starts
        self.period = period
    }

    var isValid: Bool { (1...1_000_000).contains(starts) && (.milliseconds(100) ... .seconds(86_400)).contains(period) }

    var pace: JobRateLimiter {
        let slack = min(period / 20, .milliseconds(200))
        return JobRateLimiter(interval: ((period + slack) / starts).microseconds, slack: slack.microseconds)
    }
}
