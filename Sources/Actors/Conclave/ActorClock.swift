/// The clock behind a system's timers and timeouts: monotonic in production, virtual in a simulation.
///
/// ```swift
/// try await system.clock.sleep(until: system.clock.now.advanced(by: .seconds(1)))
/// ```
///
/// Pass it to code that accepts any `Clock` to run that code both in production and in a simulation.
public struct ActorClock: Clock {
    let timers: TimerService

    /// A point in time that is comparable only with others from the same system.
    public struct Instant: InstantProtocol {
        /// Measured from an arbitrary origin.
        package let nanoseconds: UInt64

        /// Adds `duration`, clamping the result to the clock's range.
        public func advanced(by duration: Duration) -> Instant {
            if duration < .zero {
                return Instant(nanoseconds: nanoseconds - min(nanoseconds, (.zero - duration).nanoseconds))
            }
            return Instant(nanoseconds: nanoseconds.addingWithoutOverflow(duration.nanoseconds))
        }

        /// Negative if `other` is earlier.
        public func duration(to other: Instant) -> Duration {
            other < self
                ? .zero - .nanoseconds(Int64(clamping: nanoseconds - other.nanoseconds))
                : .nanoseconds(Int64(clamping: other.nanoseconds - nanoseconds))
        }

        /// Whether `a` is earlier.
        public static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }
    }

    /// The current time.
    public var now: Instant { Instant(nanoseconds: timers.now) }

    /// Like `now`, in nanoseconds, but without the time that a simulation has skipped. For leases and heartbeats.
    package var steadyNow: UInt64 { timers.now - timers.skipped }

    /// One nanosecond.
    public var minimumResolution: Duration { .nanoseconds(1) }

    /// Waits until `deadline`, without holding a thread.
    ///
    /// - Throws: `CancellationError` as soon as the calling task is cancelled, or if the system shuts down meanwhile.
    public func sleep(until deadline: Instant, tolerance: Duration? = nil) async throws {
        try await sleep(Sleeper(), until: deadline)
        if now < deadline { throw CancellationError() }
    }

    /// Returns early if `sleeper` is fired, as all timers are at shutdown.
    func sleep(_ sleeper: Sleeper, until deadline: Instant) async throws {
        // Add the timer before waiting, so that `cancel` finds it in the heap.
        timers.add(sleeper, deadline: deadline.nanoseconds)
        await sleeper.wait()
        timers.cancel(sleeper)
        try Task.checkCancellation()
    }
}

/// Resumes a task at a deadline or when the task is cancelled.
final class Sleeper: TimerEntry, @unchecked Sendable {
    // SAFETY: constant and locked.
    private struct State {
        var continuation: CheckedContinuation<Void, Never>?
        var isOver = false
    }
    private let state = Guarded(State())

    var hasFired: Bool { state.withLock { $0.isOver } }

    func wait() async {
        defer { recordEndOfWait() }
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let isOver = state.withLock { state in
                    if !state.isOver { state.continuation = continuation }
                    return state.isOver
                }
                if isOver { continuation.resume() }
            }
        } onCancel: {
            fire()
        }
    }

    override func fire() {
        let continuation = state.withLock { state in
            state.isOver = true
            return state.continuation.take()
        }
        continuation?.resume()
    }
}

extension ActorSystem {
    /// The clock that this system's actors use.
    public var clock: ActorClock { ActorClock(timers: timers) }
}

extension Context {
    /// The time on the system's clock, which is virtual in a simulation.
    public var now: ActorClock.Instant {
        ActorClock.Instant(nanoseconds: header.pointee.cellReference._withUnsafeGuaranteedRef { $0.ownTime })
    }

    /// Suspends an asynchronous handler without holding a thread, while this actor's messages wait.
    ///
    /// ```swift
    /// try await context.sleep(for: .milliseconds(100))
    /// ```
    ///
    /// - Throws: `CancellationError` if the actor has to stop.
    nonisolated(nonsending) public func sleep(for duration: Duration) async throws {
        try await cell.system.clock.sleep(for: duration)
    }
}
