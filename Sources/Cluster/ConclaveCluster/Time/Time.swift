import Conclave

/// A reading of one of this process's clocks, or a length of time.
typealias Nanoseconds = Time<Nanosecond>
/// A `LogTime`, a time of day since 1970, or a length of time.
typealias Microseconds = Time<Microsecond>

enum Nanosecond {}
enum Microsecond {}

/// A count of a unit of time. It has the layout of `UInt64` and traps like one, but two units do not mix.
struct Time<Unit>: Hashable, Comparable, AdditiveArithmetic, ExpressibleByIntegerLiteral, Sendable {
    let count: UInt64

    init(count: UInt64) { self.count = count }

    init(integerLiteral count: UInt64) { self.count = count }

    /// A negative count becomes 0.
    init(clamping count: Int64) { self.count = UInt64(clamping: count) }

    /// Never, or no limit.
    static var max: Self { Self(count: .max) }

    /// The count, at most `Int64.max`, for differences that may be negative.
    var signed: Int64 { Int64(clamping: count) }

    /// The time from `start` to this one, or 0 if `start` is later.
    func since(_ start: Self) -> Self { Self(count: count - min(count, start.count)) }

    static func < (a: Self, b: Self) -> Bool { a.count < b.count }
    static func + (a: Self, b: Self) -> Self { Self(count: a.count + b.count) }
    static func - (a: Self, b: Self) -> Self { Self(count: a.count - b.count) }
    static func % (a: Self, b: Self) -> Self { Self(count: a.count % b.count) }
    static func * (factor: UInt64, time: Self) -> Self { Self(count: factor * time.count) }
    static func / (time: Self, divisor: UInt64) -> Self { Self(count: time.count / divisor) }
}

extension Time: CustomStringConvertible {
    /// The count, without its unit.
    var description: String { String(count) }
}

extension Nanoseconds {
    init(_ duration: Duration) { count = duration.nanoseconds }

    init(_ instant: ActorClock.Instant) { count = instant.nanoseconds }

    /// Rounded down.
    var microseconds: Microseconds { Microseconds(count: count / 1000) }

    /// Rounded down.
    var wholeMilliseconds: UInt64 { count / 1_000_000 }
}

extension Microseconds {
    var nanoseconds: Nanoseconds { Nanoseconds(count: count * 1000) }

    /// Rounded down.
    var wholeMilliseconds: UInt64 { count / 1000 }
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
