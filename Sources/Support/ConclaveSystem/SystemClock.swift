#if os(Linux)
    public import Glibc
#else
    public import Darwin
#endif

/// The clocks of the operating system.
@usableFromInline
package enum SystemClock {
    /// The time since a fixed moment. See `Platform.monotonicClockCountsSleep`.
    @inlinable
    package static var monotonicNanoseconds: UInt64 {
        var time = timespec()
        #if os(Linux)
            clock_gettime(CLOCK_MONOTONIC, &time)
        #else
            // Here CLOCK_MONOTONIC has only microseconds, which is too coarse to time a handler. With Dispatch's
            // CLOCK_UPTIME_RAW, a laptop that wakes up would still trust a lease that the cluster has ended.
            clock_gettime(CLOCK_MONOTONIC_RAW, &time)
        #endif
        return UInt64(time.tv_sec) &* 1_000_000_000 &+ UInt64(time.tv_nsec)
    }

    /// Since a fixed moment, with the time in which the machine sleeps.
    package static var continuousMicroseconds: Int64 {
        #if os(Linux)
            microseconds(of: CLOCK_BOOTTIME)
        #else
            microseconds(of: CLOCK_MONOTONIC)
        #endif
    }

    /// The time since 1970.
    package static var timeOfDayMicroseconds: Int64 { microseconds(of: CLOCK_REALTIME) }

    /// What all threads of this process have used.
    package static var processorTime: Duration { .microseconds(microseconds(of: CLOCK_PROCESS_CPUTIME_ID)) }

    private static func microseconds(of clock: clockid_t) -> Int64 {
        var time = timespec()
        clock_gettime(clock, &time)
        return Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_nsec) / 1000
    }
}
