internal import Synchronization

/// All timers of a system, with one alarm.
///
/// Each shard has a heap. A frequent kind of timer chooses the shard of its thread, so that workers share no lock. The
/// timeout of an ask first waits in the shard's `recent`, and moves to the heap whenever timers are due.
@usableFromInline
final class TimerService: Sendable {
    private struct Shard: ~Copyable {
        var heap = TimerHeap()
        var recent = RecentTimers()

        mutating func emptyRecent() { recent.moveAll { heap.insert($0, deadline: $0.deadline) } }
    }

    private struct State {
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
    private let shards: Shards<Guarded<Shard>>
    /// The alarm rings no later than this. Relaxed, like `isReleased`: `takeDue` reads the shards after both have
    /// changed. So either it finds a new timer, or the caller that adds it sees the change.
    private let latestAlarm = Atomic<UInt64>(.max)
    private let isReleased = Atomic(false)

    /// Whether `source` is the monotonic clock.
    let isReal: Bool

    init(source: any TimeSource) {
        self.source = source
        isReal = source is DispatchTimeSource
        shards = Shards(count: isReal ? ThreadState.shardCount : 1) { Guarded(Shard()) }
    }

    @inline(__always) var now: UInt64 { isReal ? MonotonicClock.now : source.now }

    /// See `TimeSource.skipped`.
    var skipped: UInt64 { isReal ? 0 : source.skipped }

    /// Timers that have neither fired nor been cancelled, in no order.
    var all: some Collection<TimerEntry> {
        (0..<shards.count).map { index in
            shards[index].pointee.withLock { shard in
                shard.emptyRecent()
                return shard.heap.entries
            }
        }.joined()
    }

    /// The time after `delay`. A negative delay counts as 0.
    func deadline(after delay: Duration) -> UInt64 { now.addingWithoutOverflow(delay.nanoseconds) }

    /// A value for `TimerEntry.timerShard`. In a simulation, the order of timers must not depend on the calling thread.
    var shardOfCaller: UInt8 { isReal ? UInt8(ThreadState.current.shard) : 0 }

    func add(_ entry: TimerEntry, deadline: UInt64) {
        shard(of: entry).pointee.withLock { $0.heap.insert(entry, deadline: deadline) }
        ring(by: deadline)
    }

    /// Like `add`, for a timer that will probably be cancelled soon. Returns false if `release` has run already.
    @discardableResult
    func addTimeout(_ entry: TimerEntry, deadline: UInt64) -> Bool {
        shard(of: entry).pointee.withLock { shard in
            shard.recent.insert(entry, deadline: deadline) { shard.heap.insert($0, deadline: $0.deadline) }
        }
        ring(by: deadline)
        return !isReleased.load(ordering: .relaxed)
    }

    /// Returns false if the timer has already fired or been cancelled.
    @discardableResult
    func cancel(_ entry: TimerEntry) -> Bool {
        shard(of: entry).pointee.withLock { $0.recent.remove(entry) || $0.heap.remove(entry) }
    }

    /// Nil if the timer was never added.
    func deadline(of entry: TimerEntry) -> UInt64? {
        shard(of: entry).pointee.withLock { _ in entry.deadline == 0 ? nil : entry.deadline }
    }

    private func shard(of entry: TimerEntry) -> UnsafeMutablePointer<Guarded<Shard>> { shards[Int(entry.timerShard)] }

    @inline(__always)
    private func ring(by deadline: UInt64) {
        guard deadline <= latestAlarm.load(ordering: .relaxed) else { return }
        let isEarliest = state.withLock { state in
            latestAlarm.store(deadline, ordering: .relaxed)
            return state.advanceAlarm(to: deadline)
        }
        if isEarliest { rearm() }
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
        var due: [(deadline: UInt64, entry: TimerEntry)] = []
        var next: UInt64?
        for index in 0..<shards.count {
            shards[index].pointee.withLock { shard in
                shard.emptyRecent()
                while let entry = shard.heap.popDue(at: now) { due.append((entry.deadline, entry)) }
                if let deadline = shard.heap.nextDeadline { next = min(next ?? .max, deadline) }
            }
        }
        if let next { state.withLock { _ = $0.advanceAlarm(to: next) } }
        // The sort is stable, and merges runs that are sorted already.
        due.sort { $0.deadline < $1.deadline }
        return due.map { $0.entry }
    }
}

extension ActorCell {
    /// The timers of this actor's system. Retains nothing, because all workers would compete for the counts.
    @inline(__always) @discardableResult
    func withTimers<Result>(_ body: (TimerService) -> Result) -> Result {
        owningSystem._withUnsafeGuaranteedRef { Unmanaged.passUnretained($0.timers)._withUnsafeGuaranteedRef(body) }
    }
}
