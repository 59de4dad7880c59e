// Runs an actor that its parent waits for ahead of other ready actors.
//
// Children stop one by one. Among N busy actors, each would wait for N others, and all for a time quadratic in N. Such
// an actor is therefore *expedited*: whenever it would enter a run queue or the shared queue, it enters the express
// queue instead. If it is in one of the other queues already, the workers search for it. The parent is expedited too.
//
// The marks and counts are hints. If a thread misses one, the actor only waits for its ordinary turn.

internal import Synchronization

/// The expedited actors that are ready, and the jobs of Swift actors that they have called, oldest first.
struct ExpressQueue: ~Copyable {
    /// Each batch reads the atomic fields, so they must not share a cache line with what other senders write.
    private let paddingBefore = CacheLine.Padding()
    /// Relaxed: it changes under the lock of `items`.
    private let count = Atomic<Int>(0)
    /// Whether an expedited actor may wait in another queue. Releasing and acquiring: the search sees its mark.
    fileprivate let needsSearch = Atomic<Bool>(false)
    /// Counts the searches of the shared queue. Releasing and acquiring, like `needsSearch`.
    fileprivate let searches = Atomic<UInt32>(0)
    /// No search begins before this time. Relaxed: it guards no other data.
    fileprivate let nextSearch = Atomic<UInt64>(0)
    private let items = Guarded(Ring<WorkItem>())
    private let paddingAfter = CacheLine.Padding()

    var isEmpty: Bool { count.load(ordering: .relaxed) == 0 }

    /// Wakes no worker.
    @inline(never)
    func append(_ item: WorkItem) {
        items.withLock {
            $0.append(item)
            count.store($0.count, ordering: .relaxed)
        }
    }

    func take() -> WorkItem? {
        if isEmpty { return nil }
        return items.withLock { items in
            defer { count.store(items.count, ordering: .relaxed) }
            return items.popFirst()
        }
    }
}

/// Gives the express queue at most half of a worker's time while other work waits. A pure value.
///
/// Other actors must continue, because a stopping actor may ask them. All times are nanoseconds.
struct ExpressShare {
    /// How much unused time the express queue may save up. A short stop then runs without a break.
    static var burst: UInt64 { 4_000_000 }
    /// The longest break. A handler that has blocked did not use its worker.
    static var longestBreak: UInt64 { 100_000_000 }

    private var endOfBreak: UInt64 = 0
    private var start: UInt64?

    var isRunning: Bool { start != nil }

    func isDue(at now: UInt64) -> Bool { now >= endOfBreak }

    mutating func begin(at now: UInt64) { start = now }

    mutating func end(at now: UInt64) {
        guard let start = start.take() else { return }
        let earliest = start - min(start, Self.burst)
        endOfBreak = min(max(endOfBreak, earliest) + 2 * (now - start), now + Self.longestBreak)
    }
}

extension DispatchScheduler {
    package func findExpedited() { _ = express.needsSearch.exchange(true, ordering: .releasing) }

    /// Returns an expedited actor if it may go ahead of the worker's other work. The caller then ends `share`.
    ///
    /// - Parameter searches: the value of `ExpressQueue.searches` when this worker last searched its run queue.
    @inline(__always)
    func overtake(on worker: WorkerPointer, _ share: inout ExpressShare, _ searches: inout UInt32) -> WorkItem? {
        isExpressQuiet(searches) ? nil : searchAndOvertake(on: worker, &share, &searches)
    }

    /// Whether `overtake` has nothing to do. Relaxed: its slow path reads the values again.
    @inline(__always)
    func isExpressQuiet(_ searches: UInt32) -> Bool {
        express.isEmpty && !express.needsSearch.load(ordering: .relaxed)
            && express.searches.load(ordering: .relaxed) == searches
    }

    @inline(never)
    private func searchAndOvertake(on worker: WorkerPointer, _ share: inout ExpressShare, _ searches: inout UInt32)
        -> WorkItem?
    {
        let now = MonotonicClock.now
        // The shared queue comes first, because its items move to run queues without a check.
        if now >= express.nextSearch.load(ordering: .relaxed), express.needsSearch.exchange(false, ordering: .acquiring)
        {
            searchSharedQueue(from: now)
        }
        let latest = express.searches.load(ordering: .acquiring)
        if exchange(&searches, with: latest) != latest { searchRunQueue(of: worker) }
        guard share.isDue(at: now), let item = express.take() else { return nil }
        share.begin(at: now)
        return item
    }

    /// Searches are at least one batch apart, and take at most a fifth of the time, however long the queue is.
    private func searchSharedQueue(from start: UInt64) {
        requeueShared()
        let end = MonotonicClock.now
        express.nextSearch.store(end + max(BatchLimit.nanoseconds, 4 * (end - start)), ordering: .relaxed)
        express.searches.add(1, ordering: .releasing)
    }

    /// Keeps the order of the other items. Only the queue's owner can, because only it may add items.
    private func searchRunQueue(of worker: WorkerPointer) {
        for _ in 0..<worker.pointee.runQueue.length {
            if let item = worker.pointee.runQueue.pop() { worker.push(item) }
        }
        // A worker that parked meanwhile may have missed an item that was between two queues.
        if isWorkQueued { notifyOfWork() }
    }
}

extension ActorCell {
    /// Lets this actor overtake other ready actors until it restarts. Call it before the order that the caller waits
    /// for. Any thread may call it while it retains the actor.
    func expedite() {
        guard header.pointee.markExpedited() else { return }
        // Relaxed: hints. An idle or parked actor is in no queue, so the order finds the mark when it wakes the actor.
        let isReady =
            tail.load(ordering: .relaxed) != CellHeader.idle
            && header.pointee.systemLane.load(ordering: .relaxed) != CellHeader.parked
        if isReady { owningSystem._withUnsafeGuaranteedRef { $0.scheduler.findExpedited() } }
    }
}
