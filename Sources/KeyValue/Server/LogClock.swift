import Synchronization

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// The time that this server stamps on entries when it leads: the time of day, but never behind the log.
///
/// If the log is ahead of the time of day, this clock continues from the log's time at the normal rate. Waiting for the
/// time of day to catch up would keep every lease alive until then.
final class LogClock: Sendable {
    /// In microseconds.
    typealias Reading = @Sendable () -> Int64

    private let timeOfDay: Reading
    private let monotonic: Reading
    /// The highest difference between the log's time and `monotonic` so far. Relaxed, because it guards no other data.
    private let offset = Atomic<Int64>(.min)

    init(
        timeOfDay: @escaping Reading = { microseconds(of: CLOCK_REALTIME) },
        monotonic: @escaping Reading = { microseconds(of: CLOCK_MONOTONIC) }
    ) {
        self.timeOfDay = timeOfDay
        self.monotonic = monotonic
    }

    var now: UnixMilliseconds { max(timeOfDay(), monotonic() + offset.load(ordering: .relaxed)) / 1000 }

    func logReached(_ time: UnixMilliseconds) { offset.max(time * 1000 - monotonic(), ordering: .relaxed) }
}

private func microseconds(of clock: clockid_t) -> Int64 {
    var time = timespec()
    clock_gettime(clock, &time)
    return Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_nsec) / 1000
}
