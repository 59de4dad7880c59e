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

    /// How far this clock may stay ahead of an entry that was just applied, unless the time of day is further ahead.
    /// It covers the time to commit the entry, which a leader's clock would otherwise lose with each entry.
    private static let leadMicroseconds: Int64 = 200_000

    private let timeOfDay: Reading
    private let monotonic: Reading
    /// The difference between the log's time and `monotonic`. Relaxed, because it guards no other data.
    private let offset = Atomic<Int64>(.min)

    init(
        timeOfDay: @escaping Reading = { microseconds(of: CLOCK_REALTIME) },
        monotonic: @escaping Reading = { microseconds(of: CLOCK_MONOTONIC) }
    ) {
        self.timeOfDay = timeOfDay
        self.monotonic = monotonic
    }

    var now: UnixMilliseconds { max(timeOfDay(), monotonic() + offset.load(ordering: .relaxed)) / 1000 }

    /// Call this after applying new entries, from one thread at a time.
    ///
    /// It may set the clock back. A leader that has restarted continues from the last entry, however old that is. If
    /// this server stayed ahead of that leader, it would end all leases early as the next leader.
    func logReached(_ time: UnixMilliseconds) {
        let observed = time * 1000 - monotonic()
        let highest = max(observed, offset.load(ordering: .relaxed))
        offset.store(min(highest, observed + Self.leadMicroseconds), ordering: .relaxed)
    }
}

private func microseconds(of clock: clockid_t) -> Int64 {
    var time = timespec()
    clock_gettime(clock, &time)
    return Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_nsec) / 1000
}
