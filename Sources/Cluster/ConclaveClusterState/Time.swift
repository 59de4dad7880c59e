/// A reading of one of this process's clocks, or a length of time.
@usableFromInline package typealias Nanoseconds = Time<Nanosecond>
/// A `LogTime`, a time of day since 1970, or a length of time.
@usableFromInline package typealias Microseconds = Time<Microsecond>

@usableFromInline package enum Nanosecond {}
@usableFromInline package enum Microsecond {}

/// A count of a unit of time. It has the layout of `UInt64` and traps like one, but two units do not mix.
@usableFromInline
package struct Time<Unit>: Hashable, Comparable, AdditiveArithmetic, ExpressibleByIntegerLiteral, Sendable {
    @usableFromInline package let count: UInt64

    @inlinable package init(count: UInt64) { self.count = count }

    @inlinable package init(integerLiteral count: UInt64) { self.count = count }

    /// A negative count becomes 0.
    @inlinable package init(clamping count: Int64) { self.count = UInt64(clamping: count) }

    /// Never, or no limit.
    @inlinable package static var max: Self { Self(count: .max) }

    /// The count, at most `Int64.max`, for differences that may be negative.
    @inlinable package var signed: Int64 { Int64(clamping: count) }

    /// The time from `start` to this one, or 0 if `start` is later.
    @inlinable package func since(_ start: Self) -> Self { Self(count: count - min(count, start.count)) }

    @inlinable package func hash(into hasher: inout Hasher) { hasher.combine(count) }

    @inlinable package static func == (a: Self, b: Self) -> Bool { a.count == b.count }
    @inlinable package static func < (a: Self, b: Self) -> Bool { a.count < b.count }
    @inlinable package static func + (a: Self, b: Self) -> Self { Self(count: a.count + b.count) }
    @inlinable package static func - (a: Self, b: Self) -> Self { Self(count: a.count - b.count) }
    static func % (a: Self, b: Self) -> Self { Self(count: a.count % b.count) }
    @inlinable package static func * (factor: UInt64, time: Self) -> Self { Self(count: factor * time.count) }
    @inlinable package static func / (time: Self, divisor: UInt64) -> Self { Self(count: time.count / divisor) }
}

extension Time: CustomStringConvertible {
    /// The count, without its unit.
    @usableFromInline package var description: String { String(count) }
}

extension Nanoseconds {
    /// Rounded down.
    @inlinable package var microseconds: Microseconds { Microseconds(count: count / 1000) }

    /// Rounded down.
    @inlinable package var wholeMilliseconds: UInt64 { count / 1_000_000 }
}

extension Microseconds {
    @inlinable package var nanoseconds: Nanoseconds { Nanoseconds(count: count * 1000) }

    /// Rounded down.
    @inlinable package var wholeMilliseconds: UInt64 { count / 1000 }
}
