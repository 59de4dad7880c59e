// Tells which keyed actors may hold a reply token, without a look at their state.
//
// A logical clock ticks at the end of each handler of a key, and each ask reads it as it begins. A key can hold only
// the token of an ask that began before its last tick, so it continues until those asks have ended. An ask that is
// addressed to a key counts for that key alone, until the key could have passed the token on: see `SendWitness`.

public import Synchronization

/// The asks of one system whose tokens may be anywhere. They are followed from the start of its first `KeyedActors`.
///
/// An ask that involves no key only joins the line of its thread. It allocates nothing and writes no shared counter.
@usableFromInline
struct OpenAsks: ~Copyable, @unchecked Sendable {
    // SAFETY: `counters` points into `counterMemory`, and has only atomics. The rest is atomic or locked.

    /// Only asks and handlers of keys write to these.
    @usableFromInline
    struct Counters: ~Copyable, Sendable {
        /// See `watchesTasks`.
        @usableFromInline let taskWatches = Atomic<Int>(0)
        /// Relaxed: a key that has an ask's token ticks after that ask has read the clock.
        let clock = Atomic<UInt64>(0)
    }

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
    private let counterMemory: Shards<Counters>
    @usableFromInline let counters: UnsafeMutablePointer<Counters>
    /// One for each shard of timers. The last one has the asks that began before `follow`.
    private let lines = Shards(count: ThreadState.shardCount + 1) { Guarded(Line()) }
    /// The loose `KeyedAsk`s. They need a heap, because they do not become loose in the order in which they began.
    private let keyed = Guarded(TimerHeap())

    init() {
        let memory = Shards(count: 1) { Counters() }
        counters = memory[0]
        counterMemory = memory
    }

    var areFollowed: Bool { isFollowing.load(ordering: .relaxed) }
    var now: UInt64 { counters.pointee.clock.load(ordering: .relaxed) }

    /// Returns a time. All asks so far began at it or before, and all further ones begin after it.
    func tick() -> UInt64 { counters.pointee.clock.wrappingAdd(1, ordering: .relaxed).oldValue }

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
