import Conclave
import ConclaveClusterState

/// Limits the warnings about failed messages. Refusals have their own limit, so that a handler's errors hide none.
struct FailureWarnings {
    private var refusals = WarningLimit()
    private var errors = WarningLimit()

    /// `warning` at most once in an interval, and otherwise `debug`.
    mutating func level(isRefusal: Bool, at now: Nanoseconds, every interval: Nanoseconds) -> LogLine.Level {
        let mayWarn = isRefusal ? refusals.allows(at: now, every: interval) : errors.allows(at: now, every: interval)
        return mayWarn ? .warning : .debug
    }
}
