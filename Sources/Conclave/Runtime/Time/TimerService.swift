/// All timers of a system, in one heap with one alarm.
@usableFromInline
final class TimerService: Sendable {
    private struct State: ~Copyable {
        var heap = TimerHeap()
        var recent = RecentTimers()
        var isReleased = false
        var alarm: UInt64?
        /// Made once and kept. Without a weak reference, the leak sanitizer reports the service's side table.
        var handler: (@Sendable () -> Void)?
        /// The number of threads that are firing timers. They retain entries that have left the heap, and those entries
        /// retain actors.
        var firing = 0
        var waiters: [CheckedContinuation<Void, Never>] = []

        /// Returns true if the caller must set the alarm again.
        mutating func advanceAlarm(to deadline: UInt64) -> Bool {
            guard alarm.map({ deadline < $0 }) ?? true else { return false }
            alarm = deadline
            return true
        }

        mutating func takeDue(at now: UInt64) -> [TimerEntry] {
            recent.moveAll(to: &heap)
            var due: [TimerEntry] = []
            while let entry = heap.popDue(at: now) { due.append(entry) }
            alarm = heap.nextDeadline
            return due
        }
    }

    let source: any TimeSource
    private let state = Guarded(State())

    /// Whether `source` is the monotonic clock.
    let isReal: Bool

    init(source: any TimeSource) {
        self.source = source
        isReal = source is DispatchTimeSource
    }

    var now: UInt64 { isReal ? MonotonicClock.now : source.now }
    /// Timers that have neither fired nor been cancelled.
    var count: Int { state.withLock { $0.heap.count + $0.recent.count } }

    /// The same timers, in no order.
    var all: [TimerEntry] {
        state.withLock { state in
            state.recent.moveAll(to: &state.heap)
            return state.heap.entries
        }
    }

    /// The time after `delay`. A negative delay counts as 0.
    func deadline(after delay: Duration) -> UInt64 { now.addingWithoutOverflow(delay.nanoseconds) }

    /// Nil if the timer was never added.
    func deadline(of entry: TimerEntry) -> UInt64? {
        state.withLock { _ in entry.deadline == 0 ? nil : entry.deadline }
    }

    func add(_ entry: TimerEntry, deadline: UInt64) {
        let isEarliest = state.withLock { state in
            state.heap.insert(entry, deadline: deadline)
            return state.advanceAlarm(to: deadline)
        }
        if isEarliest { rearm() }
    }

    /// Like `add`, for a timer that will probably be cancelled. Returns false if `release` has run already.
    @discardableResult
    func addTimeout(_ entry: TimerEntry, deadline: UInt64) -> Bool {
        let (isEarliest, isReleased) = state.withLock { state in
            state.recent.insert(entry, deadline: deadline, overflowingInto: &state.heap)
            return (state.advanceAlarm(to: deadline), state.isReleased)
        }
        if isEarliest { rearm() }
        return !isReleased
    }

    /// Returns false if the timer has already fired or been cancelled.
    @discardableResult
    func cancel(_ entry: TimerEntry) -> Bool { state.withLock { $0.recent.remove(entry) || $0.heap.remove(entry) } }

    /// Like `release`, but also waits for timers that are firing, so that no timer is retained afterwards.
    func shutdown() async {
        release()
        await withCheckedContinuation { waiter in
            let isQuiet = state.withLock { state in
                if state.firing > 0 { state.waiters.append(waiter) }
                return state.firing == 0
            }
            if isQuiet { waiter.resume() }
        }
    }

    /// Fires all remaining timers early and stops the clock. Called when no actor is left. The remaining timers are
    /// timeouts of asks whose tokens are held outside the system. Their askers must not wait forever.
    func release() {
        var left: [TimerEntry] = []
        state.withLock { state in
            left = state.takeDue(at: .max)
            state.isReleased = true
            source.setAlarm(at: nil) {}
        }
        for entry in left { entry.fire() }
    }

    /// Sets the alarm from the state. Under the lock, so that two threads cannot set it in the wrong order.
    private func rearm() {
        state.withLock { state in
            guard let alarm = state.alarm else { return }
            let handler: @Sendable () -> Void = state.handler ?? { [weak self] in self?.fireDue() }
            if state.handler == nil { state.handler = handler }
            source.setAlarm(at: alarm, handler)
        }
    }

    private func fireDue() {
        fireEntries()
        rearm()
        let waiters = state.withLock { state in
            state.firing -= 1
            return state.firing == 0 ? exchange(&state.waiters, with: []) : []
        }
        for waiter in waiters { waiter.resume() }
    }

    /// A function of its own, so that the entries are released before `firing` falls.
    private func fireEntries() {
        let due = state.withLock { state in
            state.firing += 1
            return state.takeDue(at: source.now)
        }
        for entry in due { entry.fire() }
    }
}
