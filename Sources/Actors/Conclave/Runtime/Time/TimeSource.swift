internal import ConclaveSystem
internal import Dispatch

/// Calls a handler at a point in monotonic time, in nanoseconds.
package protocol Alarm: AnyObject, Sendable {
    /// Calls `handler` at `deadline` or soon after. Replaces the previous alarm. Nil cancels it.
    ///
    /// The handler must tolerate extra calls, for example from an alarm that expired while it was being replaced.
    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void)
}

/// Tells the time and wakes the timer service. A simulation provides its own.
package protocol TimeSource: Alarm {
    /// Nanoseconds of monotonic time.
    var now: UInt64 { get }
    /// The part of `now` that a simulation has skipped. The *steady clock* leaves it out.
    var skipped: UInt64 { get }
    /// Whether the actor's timers and its `Context.now` follow the steady clock.
    func isSteady(_ actor: ActorHandle) -> Bool
}

extension TimeSource {
    package var skipped: UInt64 { 0 }
    package func isSteady(_ actor: ActorHandle) -> Bool { false }
}

/// Uses one Dispatch timer for the earliest deadline, until the system has a poller with a cheaper alarm.
package final class DispatchTimeSource: TimeSource, @unchecked Sendable {
    // SAFETY: the timers and `polledAlarm` are only accessed under `lock`.
    private let lock = SpinLock()
    private var timer: (any DispatchSourceTimer)?
    /// Rings after a sleep of the machine that `now` has counted and `timer` has not. It cannot replace `timer`,
    /// because it is late if the time of day steps back.
    private var wallTimer: (any DispatchSourceTimer)?
    private var polledAlarm: (any Alarm)?
    private let queue = DispatchQueue(label: "conclave.timers", qos: .userInteractive)

    package init() {}

    deinit { cancelTimers() }

    package var now: UInt64 { MonotonicClock.now }

    /// Uses `alarm` from now on. Cancelling the alarm, which happens when the system stops, also releases it.
    func use(_ alarm: any Alarm) { lock.withLock { polledAlarm = alarm } }

    package func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        lock.lock()
        defer { lock.unlock() }
        guard let deadline else {
            cancelTimers()
            polledAlarm.take()?.setAlarm(at: nil, handler)
            return
        }
        if let polledAlarm {
            // Two threads can call the handler. The queue runs one call at a time, so that timers fire in order.
            return polledAlarm.setAlarm(at: deadline) { [queue] in queue.sync(execute: handler) }
        }
        let timer = self.timer ?? makeTimer(handler)
        self.timer = timer
        let now = now  // once: the deadline may pass between two readings
        let wait = DispatchTimeInterval.nanoseconds(Int(clamping: deadline > now ? deadline - now : 0))
        timer.schedule(deadline: .now() + wait, leeway: .microseconds(100))
        guard Platform.monotonicClockCountsSleep else { return }
        if wallTimer == nil { wallTimer = makeTimer(handler) }
        // Later than `timer`, whose handler usually sets the next alarm first.
        wallTimer?.schedule(wallDeadline: .now() + wait + .milliseconds(10), leeway: .milliseconds(1))
    }

    private func makeTimer(_ handler: @escaping @Sendable () -> Void) -> any DispatchSourceTimer {
        let timer = DispatchSource.makeTimerSource(queue: queue)
        timer.setEventHandler(handler: handler)
        timer.schedule(deadline: .distantFuture)
        timer.activate()
        return timer
    }

    private func cancelTimers() {
        timer.take()?.cancel()
        wallTimer.take()?.cancel()
    }
}
