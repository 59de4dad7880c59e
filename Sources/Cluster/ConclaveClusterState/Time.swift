/// A reading of one of this process's clocks, or a length of time.
package typealias Nanoseconds = Time<Nanosecond>
/// A `LogTime`, a time of day since 1970, or a length of time.
package typealias Microseconds = Time<Microsecond>

package enum Nanosecond {}
package enum Microsecond {}

/// A count of a unit of time. It has the layout of `UInt64` and traps like one, but two units do not mix.
package struct Time<Unit>: Hashable, Comparable, AdditiveArithmetic, ExpressibleByIntegerLiteral, Sendable {
    package let count: UInt64

    package init(count: UInt64) { self.count = count }

    package init(integerLiteral count: UInt64) { self.count = count }

    /// A negative count becomes 0.
    package init(clamping count: Int64) { self.count = UInt64(clamping: count) }

    /// Never, or no limit.
    package static var max: Self { Self(count: .max) }

    /// The count, at most `Int64.max`, for differences that may be negative.
    package var signed: Int64 { Int64(clamping: count) }

    /// The time from `start` to this one, or 0 if `start` is later.
    package func since(_ start: Self) -> Self { Self(count: count - min(count, start.count)) }

    package static func < (a: Self, b: Self) -> Bool { a.count < b.count }
    package static func + (a: Self, b: Self) -> Self { Self(count: a.count + b.count) }
    package static func - (a: Self, b: Self) -> Self { Self(count: a.count - b.count) }
    package static func % (a: Self, b: Self) -> Self { Self(count: a.count % b.count) }
    package static func * (factor: UInt64, time: Self) -> Self { Self(count: factor * time.count) }
    package static func / (time: Self, divisor: UInt64) -> Self { Self(count: time.count / divisor) }
}

extension Time: CustomStringConvertible {
    /// The count, without its unit.
    package var description: String { String(count) }
}

extension Nanoseconds {
    /// Rounded down.
    package var microseconds: Microseconds { Microseconds(count: count / 1000) }

    /// Rounded down.
    package var wholeMilliseconds: UInt64 { count / 1_000_000 }
}

extension Microseconds {
    package var nanoseconds: Nanoseconds { Nanoseconds(count: count * 1000) }

    /// Rounded down.
    package var wholeMilliseconds: UInt64 { count / 1000 }
}
