import ConclaveRaft
import Synchronization

/// The time that this server stamps on entries when it leads: the agreed time of day, but never behind the log.
///
/// If the log is ahead of the time of day, this clock continues from the log's time at the normal rate. Waiting for the
/// time of day to catch up would keep every lease alive until then.
final class LogClock: Sendable {
    /// How far this clock may stay ahead of an entry that was just applied, unless the time of day is further ahead.
    /// It covers the time to commit the entry, which a leader's clock would otherwise lose with each entry.
    private static let leadMicroseconds: Int64 = 200_000

    let agreed: AgreedClock
    /// The difference between the log's time and the monotonic clock. Relaxed, because it guards no other data.
    private let offset = Atomic<Int64>(.min)
    /// `KeyValueStore.timeShift` in microseconds. Relaxed: with an older value, this clock continues from the log.
    private let shift = Atomic<Int64>(0)

    init(_ agreed: AgreedClock) { self.agreed = agreed }

    var now: UnixMilliseconds {
        let (timeOfDay, log) = readings
        return max(timeOfDay, log) / 1000
    }

    /// How far the log is ahead of the time of day, beyond earlier repairs. Nil if clocks that agree can cause that.
    var aheadMilliseconds: Int64? {
        let (timeOfDay, log) = readings
        return log > timeOfDay + 2_000_000 ? (log - timeOfDay) / 1000 : nil
    }

    private var readings: (timeOfDay: Int64, log: Int64) {
        let monotonic = agreed.monotonic()
        return (
            agreed.now(monotonic: monotonic) + shift.load(ordering: .relaxed),
            monotonic + offset.load(ordering: .relaxed)
        )
    }

    /// Call this after applying new entries, from one thread at a time.
    ///
    /// It may set the clock back. A leader that has restarted continues from the last entry, however old that is. If
    /// this server stayed ahead of that leader, it would end all leases early as the next leader.
    func logReached(_ time: UnixMilliseconds, shift: Int64) {
        self.shift.store(shift * 1000, ordering: .relaxed)
        let observed = time * 1000 - agreed.monotonic()
        let highest = max(observed, offset.load(ordering: .relaxed))
        offset.store(min(highest, observed + Self.leadMicroseconds), ordering: .relaxed)
    }
}
