import ConclaveSystem
import Synchronization

/// The time of day that a majority of the voters has reached. Any thread may read it.
///
/// This is the server's own clock while that agrees with the majority. Otherwise it is the other servers' time,
/// continued by the monotonic clock. So a jump of the own clock never shows here, not even before the next comparison.
package final class AgreedClock: Sendable {
    /// In microseconds.
    package typealias Reading = @Sendable () -> Int64

    package let timeOfDay: Reading
    package let monotonic: Reading
    // Relaxed: the values guard no other data, and each is valid alone. Consensus both writes them and stamps entries.
    private let lowest = Atomic(ClockComparison.Bounds().lowest)
    private let highest = Atomic(ClockComparison.Bounds().highest)
    private let ceiling = Atomic(ClockComparison.Bounds().ceiling)
    private let reportedError = Atomic<Int64>(0)
    /// Release and acquire: a thread that reads true sees bounds that a majority has set.
    private let isCompared = Atomic(false)
    private let waiters = Mutex<(last: Int, byNumber: [Int: AsyncStream<Void>.Continuation])>((0, [:]))

    package init(timeOfDay: @escaping Reading = systemTimeOfDay, monotonic: @escaping Reading = systemMonotonic) {
        self.timeOfDay = timeOfDay
        self.monotonic = monotonic
    }

    package static let systemTimeOfDay: Reading = { SystemClock.timeOfDayMicroseconds }
    // It also counts the time in which the machine sleeps, which would otherwise look like a step of the time of day.
    package static let systemMonotonic: Reading = { SystemClock.continuousMicroseconds }

    /// In microseconds since 1970.
    package var now: Int64 { now(monotonic: monotonic()) }

    /// Like `now`, for a caller that has just read `monotonic`.
    package func now(monotonic: Int64) -> Int64 { monotonic + bounds.offset(own: timeOfDay() - monotonic) }

    /// The start of a delay that must not end early. `now` lags while all round trips are slow, and this time does not.
    package var latest: Int64 { latest(monotonic: monotonic()) }

    /// For a caller that has just read `monotonic`.
    package func latest(monotonic: Int64) -> Int64 { monotonic + bounds.latestOffset(own: timeOfDay() - monotonic) }

    private var bounds: ClockComparison.Bounds {
        ClockComparison.Bounds(
            lowest: lowest.load(ordering: .relaxed),
            highest: highest.load(ordering: .relaxed),
            ceiling: ceiling.load(ordering: .relaxed)
        )
    }

    /// What is wrong with this server's own clock, for operators. Nil if it agrees with the majority.
    package var problem: String? {
        let error = reportedError.load(ordering: .relaxed)
        guard error != 0 else { return nil }
        let tenths = error.magnitude / 100_000
        return """
            the clock is \(tenths / 10).\(tenths % 10) s \(error > 0 ? "ahead of" : "behind") the other servers' clocks: \
            synchronize the clocks
            """
    }

    /// Whether this server knows the clocks of a majority.
    package var hasMajority: Bool { isCompared.load(ordering: .acquiring) }

    /// Like `now`, but nil until `hasMajority`.
    package var comparedNow: Int64? { hasMajority ? now : nil }

    /// Waits until `comparedNow` has a value. Returns nil if the task is cancelled first.
    func firstComparedNow() async -> Int64? {
        let (changes, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        let number = waiters.withLock {
            $0.last += 1
            $0.byNumber[$0.last] = continuation
            return $0.last
        }
        defer { _ = waiters.withLock { $0.byNumber.removeValue(forKey: number) } }
        // The lock orders this with `set`: either that finds the waiter, or the waiter finds the time.
        continuation.yield()
        for await _ in changes { if let time = comparedNow { return time } }
        return nil
    }

    func set(_ bounds: ClockComparison.Bounds, isCompared: Bool) {
        // Bounds from too few clocks would be seen by a thread that has just read `isCompared`.
        if isCompared {
            lowest.store(bounds.lowest, ordering: .relaxed)
            highest.store(bounds.highest, ordering: .relaxed)
            ceiling.store(bounds.ceiling, ordering: .relaxed)
        }
        self.isCompared.store(isCompared, ordering: .releasing)
        if isCompared { for waiter in waiters.withLock({ $0.byNumber.values }) { waiter.yield() } }
    }

    /// Returns whether the clock has become wrong or right.
    func report(error: Int64?) -> Bool {
        (reportedError.exchange(error ?? 0, ordering: .relaxed) == 0) != (error == nil)
    }
}
