public import Conclave
import ConclaveClusterState

/// How one server runs the jobs of a kind. The options are not stored, so they also apply to earlier jobs.
///
/// ```swift
/// let options = JobOptions(limit: 2, timeout: .seconds(60), checkpointRestartsTimeout: true)
/// ```
public struct JobOptions: Sendable {
    /// How many of these jobs this server runs at once, 1 to 10,000. A job counts until its result is committed.
    public var limit: Int
    /// How long one attempt may take. An attempt that times out has failed.
    public var timeout: Duration
    /// Whether `timeout` starts again at each checkpoint. Work that makes progress may then run for any time.
    public var checkpointRestartsTimeout: Bool
    /// After this many failed attempts, the outcome is `failed`. If it is nil, attempts never end.
    public var attempts: Int?
    /// Whether a job waits for an operator when its attempts have run out, instead of failing.
    ///
    /// ``DurableDirectory/retryJob(_:of:timeout:)`` gives it that many attempts again. A ``JobFailure`` still ends it.
    public var pausesAfterLastAttempt: Bool
    /// The delay after a failed attempt, unless it has thrown ``JobRetry``. A failure after progress resets it.
    ///
    /// Its `quietTime` is not used.
    public var backoff: RestartBackoff
    /// How long a server that stops lets its attempts finish, before it cancels them; at most a day.
    ///
    /// All kinds wait at the same time. A shutdown gives them at most half of its time limit.
    public var stopGrace: Duration
    /// How long attempts continue after their server has lost its lease; at most a day.
    ///
    /// Other servers can take the jobs of a server that has been away for about 8 s. Until it learns of that, its
    /// attempts overlap with the next ones. With zero, it cancels them first, unless its process is paused. Each stall
    /// of a few seconds then restarts them.
    public var stallGrace: Duration
    /// Limits the attempts of this kind on all servers together. If their rates differ, the lowest applies.
    public var rate: JobRate?
    /// Whether a value counts that work returns after a timeout, a stop or a stall has cancelled it; false by default.
    ///
    /// In a cancelled task, `for try await` ends without an error. So set this only if the work never returns early.
    public var acceptsInterruptedValues: Bool
    /// Whether a job that is blamed for crashes ends as `crashed`, instead of pausing; false by default.
    ///
    /// Crashes with another cause can then end a healthy job.
    public var endsBlamedJobs: Bool

    /// Makes options. `ActorCluster.run` checks them.
    public init(
        rate: JobRate? = nil,
        limit: Int = 16,
        timeout: Duration = .seconds(30),
        checkpointRestartsTimeout: Bool = false,
        attempts: Int? = nil,
        pausesAfterLastAttempt: Bool = false,
        backoff: RestartBackoff = RestartBackoff(.seconds(1), upTo: .seconds(100)),
        stopGrace: Duration = .seconds(10),
        stallGrace: Duration = .seconds(30),
        acceptsInterruptedValues: Bool = false,
        endsBlamedJobs: Bool = false
    ) {
        self.rate = rate
        self.limit = limit
        self.timeout = timeout
        self.checkpointRestartsTimeout = checkpointRestartsTimeout
        self.attempts = attempts
        self.pausesAfterLastAttempt = pausesAfterLastAttempt
        self.backoff = backoff
        self.stopGrace = stopGrace
        self.stallGrace = stallGrace
        self.acceptsInterruptedValues = acceptsInterruptedValues
        self.endsBlamedJobs = endsBlamedJobs
    }

    func check() throws(ClusterError) {
        func require(_ condition: Bool, _ text: @autoclosure () -> String) throws(ClusterError) {
            if !condition { throw ClusterError(.invalid, text()) }
        }
        let slots = 1...JobLimit.slots
        try require(slots.contains(limit), "a server runs 1 to 10,000 jobs of a kind at once, not \(limit)")
        try require(timeout > .zero, "a job's timeout is above zero, not \(timeout)")
        try require(attempts ?? 1 >= 1, "a job has at least one attempt, not \(attempts ?? 1)")
        try require(attempts != nil || !pausesAfterLastAttempt, "pausesAfterLastAttempt needs a number of attempts")
        try require(
            backoff.minimum > .zero && backoff.minimum <= backoff.maximum && (0...1).contains(backoff.jitter),
            "a backoff needs 0 < minimum <= maximum, and a jitter from 0 to 1"
        )
        try require(rate?.isValid != false, "a rate has 1 to 1,000,000 starts in a period of 100 ms to one day")
        for (name, time) in [("stopGrace", stopGrace), ("stallGrace", stallGrace)] {
            try require((.zero ... .seconds(86_400)).contains(time), "\(name) is zero to one day, not \(time)")
        }
    }

    package var timeoutError: ClusterError {
        let condition = checkpointRestartsTimeout ? " without a checkpoint" : ""
        return ClusterError(.timeout, "the attempt has timed out after \(timeout)" + condition)
    }

    /// Applies the rule of an ending without a value. The job's key decides the jitter.
    func result(of ending: JobEnding, _ error: any Error, _ record: JobRecord) -> JobReport.Result {
        guard let rule = ending.rule, rule.counts else { return .released }
        let reason = "\(error)".shortened
        let failures = Int(clamping: record.failures)
        if error is JobFailure { return .failed(reason, .end) }
        guard failures + 1 < attempts ?? .max else { return .failed(reason, pausesAfterLastAttempt ? .pause : .end) }
        let random = (UInt64(record.job.id.key.tag) << 32 &+ record.failures).mixed
        let delays = Backoff(minimum: backoff.minimum, maximum: backoff.maximum, jitter: backoff.jitter)
        let series = max(0, failures - Int(clamping: record.history.excusedFailures))
        let delay: Duration =
            switch rule.wait {
            case .none: .zero
            case .backoff: delays.delay(afterFailures: series, random: random)
            case .shortestBackoff: delays.delay(afterFailures: 0, random: random)
            case .named: (error as? JobRetry)?.delay ?? backoff.minimum
            }
        let time = min(delay.microseconds, DurableLimit.time)
        // A last retry waits for another server without a limit, and so would not keep a named delay.
        let isLast = failures + 2 == attempts && rule.wait != .named
        return .failed(reason, isLast ? .lastRetry(after: time) : .retry(after: time))
    }
}
