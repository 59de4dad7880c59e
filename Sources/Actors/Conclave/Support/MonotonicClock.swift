public import ConclaveSystem

@usableFromInline
enum MonotonicClock {
    /// Nanoseconds since a fixed moment. Never decreases. Time while the machine sleeps may or may not count.
    @inlinable
    static var now: UInt64 { SystemClock.monotonicNanoseconds }
}
