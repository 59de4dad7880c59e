#if canImport(Glibc)
    public import Glibc
#elseif canImport(Darwin)
    public import Darwin
#endif

@usableFromInline
enum MonotonicClock {
    /// Nanoseconds since a fixed moment. Never decreases. Time while the machine sleeps may or may not count.
    @inlinable
    static var now: UInt64 {
        var time = timespec()
        #if canImport(Darwin)
            // Here CLOCK_MONOTONIC has only microseconds, which is too coarse to time a handler.
            clock_gettime(CLOCK_MONOTONIC_RAW, &time)
        #else
            clock_gettime(CLOCK_MONOTONIC, &time)
        #endif
        return UInt64(time.tv_sec) &* 1_000_000_000 &+ UInt64(time.tv_nsec)
    }
}
