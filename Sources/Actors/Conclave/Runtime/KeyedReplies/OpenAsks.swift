internal import Synchronization

/// The asks of one system whose tokens may be anywhere. They are followed from the start of its first `KeyedActors`.
///
/// An ask that involves no key only joins the line of its thread. It allocates nothing and writes no shared counter.
struct OpenAsks: ~Copyable, @unchecked Sendable {
    // SAFETY: atomic or locked.

    /// Not private: other files inline the destruction of `OpenAsks`, and the compiler then crashes.
    struct Line {
        /// Oldest first. An ask leaves in its `deinit`, which usually runs on the thread that made it.
        var asks = WaitingLine<(begin: UInt64, ask: Unmanaged<AskPromise>)>()
        /// Keeps the lines of different threads in different cache lines.
        let gap = (0, 0, 0, 0, 0, 0, 0, 0)

        /// Removes the settled asks from the front, and returns when the next one began.
        mutating func trim() -> UInt64? {
            // SAFETY: the `deinit` of an ask waits for the lock of its line.
            while let first = asks.places.first?.waiter {
                if first.ask._withUnsafeGuaranteedRef({ $0.isPending }) { return first.begin }
                _ = asks.popFirst()
            }
            return nil
        }
    }

    /// Relaxed: a timer is added under the same lock as `follow` takes. So either that finds it, or its ask sees this.
    private let isFollowing = Atomic(false)
    /// A logical clock, which only keys advance. Relaxed: a key that has an ask's token ticks after that ask read it.
    private let clock = Shards(count: 1) { Atomic<UInt64>(0) }
    /// One for each shard of timers. The last one has the asks that began before `follow`.
    private let lines = Shards(count: ThreadState.shardCount + 1) { Guarded(Line()) }
    /// The loose `KeyedAsk`s. They need a heap, because they do not become loose in the order in which they began.
    private let keyed = Guarded(TimerHeap())

    var areFollowed: Bool { isFollowing.load(ordering: .relaxed) }
    var now: UInt64 { clock[0].pointee.load(ordering: .relaxed) }

    /// Returns a time. All asks so far began at it or before, and all further ones begin after it.
    func tick() -> UInt64 { clock[0].pointee.wrappingAdd(1, ordering: .relaxed).oldValue }

    /// When the oldest open ask began whose token may be anywhere, or `.max`.
    var oldestLoose: UInt64 {
        var oldest = keyed.withLock { $0.nextDeadline } ?? .max
        for line in 0..<lines.count { oldest = min(oldest, lines[line].pointee.withLock { $0.trim() } ?? .max) }
        return oldest
    }

    func follow(_ timers: TimerService) {
        if isFollowing.exchange(true, ordering: .relaxed) { return }
        for case let ask as AskPromise in timers.all where !ask.beganFollowed { add(ask) }
    }

    // MARK: Asks that involve no key

    /// Does nothing if the ask was added before.
    func add(_ ask: AskPromise) {
        line(of: ask).pointee.withLock { line in
            if ask.place == 0 { ask.place = line.asks.join((ask.beganFollowed ? now : 0, .passUnretained(ask))) }
        }
    }

    func remove(_ ask: AskPromise) {
        let place = ask.place
        line(of: ask).pointee.withLock { _ = $0.asks.leave(place) }
    }

    private func line(of ask: AskPromise) -> UnsafeMutablePointer<Guarded<Line>> {
        lines[ask.beganFollowed ? Int(ask.timerShard) : ThreadState.shardCount]
    }

    // MARK: Asks of keys and by keys

    /// For an ask by the calling code. Nil if it involves no key.
    ///
    /// - Parameter isAddressed: the request goes to a `KeyedActors`.
    func makeKeyedAsk(isAddressed: Bool) -> KeyedAsk? {
        let origin = KeyedAsk.Origin.ofCaller
        guard isAddressed || origin != nil else { return nil }
        let ask = KeyedAsk(begin: now, origin: origin)
        if !isAddressed { loosen(ask) }
        return ask
    }

    func loosen(_ ask: KeyedAsk) {
        guard ask.isAddressed else { return }
        keyed.withLock { if ask.becomeLoose() { $0.insert(ask, deadline: ask.begin) } }
    }

    func close(_ ask: KeyedAsk) { if ask.becomeClosed() { keyed.withLock { _ = $0.remove(ask) } } }
}
