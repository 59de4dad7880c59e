internal import Synchronization

/// All timers of a system, in one heap with one alarm.
///
/// The timeout of an ask first waits in a shard of `recent`, and moves to the heap whenever timers are due. A thread
/// that needs both locks takes that of the shard first.
@usableFromInline
final class TimerService: Sendable {
    private struct State {
        var heap = TimerHeap()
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
    }

    let source: any TimeSource
    private let state = Guarded(State())
    private let recent: Shards<Guarded<RecentTimers>>
    /// The alarm rings no later than this. Relaxed, like `isReleased`: `takeDue` empties the shards after both have
    /// changed. So either it finds a new timeout, or `addTimeout` sees the change.
    private let latestAlarm = Atomic<UInt64>(.max)
    private let isReleased = Atomic(false)

    /// Whether `source` is the monotonic clock.
    let isReal: Bool

    init(source: any TimeSource) {
        self.source = source
        isReal = source is DispatchTimeSource
        recent = Shards(count: isReal ? ThreadState.shardCount : 1) { Guarded(RecentTimers()) }
    }

    @inline(__always) var now: UInt64 { isReal ? MonotonicClock.now : source.now }

    /// See `TimeSource.skipped`.
    var skipped: UInt64 { isReal ? 0 : source.skipped }

    /// Timers that have neither fired nor been cancelled, in no order.
    var all: [TimerEntry] {
        emptyShards()
        return state.withLock { $0.heap.entries }
    }

    /// The time after `delay`. A negative delay counts as 0.
    func deadline(after delay: Duration) -> UInt64 { now.addingWithoutOverflow(delay.nanoseconds) }

    func add(_ entry: TimerEntry, deadline: UInt64) {
        let isEarliest = state.withLock { state in
            state.heap.insert(entry, deadline: deadline)
            return state.advanceAlarm(to: deadline)
        }
        if isEarliest { rearm() }
    }

    /// Returns false if the timer has already fired or been cancelled.
    @discardableResult
    func cancel(_ entry: TimerEntry) -> Bool { state.withLock { $0.heap.remove(entry) } }

    // MARK: Timeouts

    /// The shard for a new timeout. In a simulation, the order of timers must not depend on the calling thread.
    var shardOfCaller: UInt8 { isReal ? UInt8(ThreadState.current.shard) : 0 }

    /// Like `add`, for a timer that will probably be cancelled. Returns false if `release` has run already.
    @discardableResult
    func addTimeout(_ entry: TimerEntry, deadline: UInt64, in shard: UInt8) -> Bool {
        recent[Int(shard)].pointee.withLock { $0.insert(entry, deadline: deadline) { moveToHeap($0) } }
        if deadline <= latestAlarm.load(ordering: .relaxed) {
            let isEarliest = state.withLock { state in
                latestAlarm.store(deadline, ordering: .relaxed)
                return state.advanceAlarm(to: deadline)
            }
            if isEarliest { rearm() }
        }
        return !isReleased.load(ordering: .relaxed)
    }

    func cancelTimeout(_ entry: TimerEntry, in shard: UInt8) {
        if !recent[Int(shard)].pointee.withLock({ $0.remove(entry) }) { cancel(entry) }
    }

    /// Nil if the timeout was never added.
    func deadline(of entry: TimerEntry, in shard: UInt8) -> UInt64? {
        recent[Int(shard)].pointee.withLock { _ in entry.deadline == 0 ? nil : entry.deadline }
    }

    private func moveToHeap(_ entry: TimerEntry) { state.withLock { $0.heap.insert(entry, deadline: entry.deadline) } }

    private func emptyShards() {
        for shard in 0..<recent.count { recent[shard].pointee.withLock { $0.moveAll(to: moveToHeap) } }
    }

    // MARK: Firing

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
        isReleased.store(true, ordering: .relaxed)
        state.withLock { state in
            state.alarm = nil
            source.setAlarm(at: nil) {}
        }
        fireEntries(dueAt: .max)
        rearm()  // for a timer that was added meanwhile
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
        state.withLock { $0.firing += 1 }
        fireEntries(dueAt: source.now)
        rearm()
        let waiters = state.withLock { state in
            state.firing -= 1
            return state.firing == 0 ? exchange(&state.waiters, with: []) : []
        }
        for waiter in waiters { waiter.resume() }
    }

    /// A function of its own, so that the entries are released before `firing` falls.
    private func fireEntries(dueAt now: UInt64) {
        var graph = WaitGraph()
        for entry in takeDue(at: now) {
            if let wait = entry as? HandlerWait { wait.fire(sharing: &graph) } else { entry.fire() }
        }
    }

    private func takeDue(at now: UInt64) -> [TimerEntry] {
        state.withLock { state in
            state.alarm = nil
            latestAlarm.store(.max, ordering: .relaxed)
        }
        emptyShards()
        return state.withLock { state in
            var due: [TimerEntry] = []
            while let entry = state.heap.popDue(at: now) { due.append(entry) }
            if let next = state.heap.nextDeadline { _ = state.advanceAlarm(to: next) }
            return due
        }
    }
}
