import Conclave
import ConclaveClusterState

extension Nanoseconds {
    init(_ duration: Duration) { self.init(count: duration.nanoseconds) }

    init(_ instant: ActorClock.Instant) { self.init(count: instant.nanoseconds) }
}

extension Duration {
    static func nanoseconds(_ time: Nanoseconds) -> Duration { .nanoseconds(time.count) }

    static func microseconds(_ time: Microseconds) -> Duration { .microseconds(time.count) }

    /// Rounded up.
    var microseconds: Microseconds { Microseconds(count: nanoseconds / 1000 + (nanoseconds % 1000 > 0 ? 1 : 0)) }
}

extension WarningLimit {
    mutating func allows(at now: Nanoseconds, every interval: Nanoseconds, grace: Nanoseconds = 0) -> Bool {
        allows(at: now.count, every: interval.count, grace: grace.count)
    }
}

extension WarningQuota {
    init(limit: Int, interval: Nanoseconds) { self.init(limit: limit, interval: interval.count) }

    mutating func allows(_ key: Subject, at now: Nanoseconds) -> Bool { allows(key, at: now.count) }
}
