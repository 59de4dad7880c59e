public import ConclaveSystem

@usableFromInline
enum MonotonicClock {
    /// Nanoseconds since a fixed moment. Never decreases. Time while the machine sleeps does not count.
    @inlinable
    static var now: UInt64 { SystemClock.uptimeNanoseconds }
}
