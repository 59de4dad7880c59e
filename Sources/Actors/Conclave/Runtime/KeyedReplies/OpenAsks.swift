internal import Synchronization

/// The asks of one system whose tokens may be anywhere. They are followed from the start of its first `KeyedActors`.
///
/// An ask that involves no key only joins the line of its thread. It allocates nothing and writes no shared counter.
/// It leaves that line when it is freed or reused, so the actor that replies does not touch the asker's line.
struct OpenAsks: ~Copyable, @unchecked Sendable {
    // SAFETY: atomic or locked.

    /// Not private: other files inline the destruction of `OpenAsks`, and the compiler then crashes.
    struct Line {
        /// Oldest first. An ask leaves when it is freed or reset, usually on the thread that made it.
        var asks = WaitingLine<(begin: UInt64, ask: Unmanaged<AskPromise>)>()
        /// Keeps the lines of different threads in different cache lines.
        let gap = (0, 0, 0, 0, 0, 0, 0, 0)

        /// Removes the settled asks from the front, and returns when the next one began.
        mutating func trim() -> UInt64? {
            // SAFETY: an ask takes the lock of its line before it is freed or reset.
            while let first = asks.places.first?.waiter {
                if first.ask._withUnsafeGuaranteedRef({ $0.isPending }) { return first.begin }
                _ = asks.popFirst()
            }
            return nil
        }
    }

    enum Mode: UInt8, AtomicRepresentable {
        case off
        /// Ticks are readings of the monotonic clock, so keys share no counter.
        case realTime
        /// Ticks come from `clock`, because virtual time does not advance between handlers.
        case virtualTime
    }

    /// Relaxed: a timer is added under the same lock as `follow` takes. So either that finds it, or its ask sees this.
    private let mode = Atomic(Mode.off)
    /// A logical clock, which only keys advance. Relaxed: a key that has an ask's token ticks after that ask read it.
    private let clock = Shards(count: 1) { Atomic<UInt64>(0) }
    /// One for each shard of timers. The last one has the asks that began before `follow`.
    private let lines = Shards(count: ThreadState.shardCount + 1) { Guarded(Line()) }
    /// The loose `KeyedAsk`s. They need a heap, because they do not become loose in the order in which they began.
    private let keyed = Guarded(TimerHeap())

    var areFollowed: Bool { mode.load(ordering: .relaxed) != .off }
    private var isInRealTime: Bool { mode.load(ordering: .relaxed) == .realTime }
    var now: UInt64 { isInRealTime ? MonotonicClock.now : clock[0].pointee.load(ordering: .relaxed) }

    /// Returns a time. All asks so far began at it or before. Further ones begin after it, unless the monotonic clock
    /// has not advanced, which only delays a stop.
    func tick() -> UInt64 {
        isInRealTime ? MonotonicClock.now : clock[0].pointee.wrappingAdd(1, ordering: .relaxed).oldValue
    }

    /// When the oldest open ask began whose token may be anywhere, or `.max`.
    var oldestLoose: UInt64 {
        var oldest = keyed.withLock { $0.nextDeadline } ?? .max
        for line in 0..<lines.count { oldest = min(oldest, lines[line].pointee.withLock { $0.trim() } ?? .max) }
        return oldest
    }

    func follow(_ timers: TimerService) {
        if mode.exchange(timers.isReal ? .realTime : .virtualTime, ordering: .relaxed) != .off { return }
        for case let ask as AskPromise in timers.all {
            if !ask.beganFollowed { add(ask) }
            ask.finishAccess()
        }
    }

    // MARK: Asks that involve no key

    /// Does nothing if the ask was added before.
    ///
    /// An ask may join behind a younger one. It has no token yet, so it is safe to count it from that later time.
    func add(_ ask: AskPromise) {
        line(of: ask).pointee.withLock { line in
            if ask.place == 0 { ask.place = line.asks.join((ask.beginTick, .passUnretained(ask))) }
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

    /// Creates the record of an ask by the calling code. Nil if it involves no key.
    ///
    /// - Parameter isAddressed: the request goes to a `KeyedActors`.
    func makeKeyedAsk(at begin: UInt64, isAddressed: Bool) -> KeyedAsk? {
        let origin = KeyedAsk.Origin.ofCaller
        guard isAddressed || origin != nil else { return nil }
        let ask = KeyedAsk(begin: begin, origin: origin)
        if !isAddressed { loosen(ask) }
        return ask
    }

    func loosen(_ ask: KeyedAsk) {
        guard ask.isAddressed else { return }
        keyed.withLock { if ask.becomeLoose() { $0.insert(ask, deadline: ask.begin) } }
    }

    func close(_ ask: KeyedAsk) { if ask.becomeClosed() { keyed.withLock { _ = $0.remove(ask) } } }
}
