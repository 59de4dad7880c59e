// The last awake worker looks for work for a moment before it parks.

internal import ConclavePlatform
internal import Synchronization

extension DispatchScheduler {
    /// Nanoseconds. Long enough for a sleeping thread to wake up and send its next request.
    private static var spinLimit: UInt64 { 50_000 }
    /// How often the worker looks for work before it offers its processor to other threads.
    private static var checksPerYield: Int { 128 }

    /// Returns true if there may be work. The worker counts as searching, so new work wakes no thread meanwhile.
    func spin(_ worker: WorkerPointer, _ backoff: inout SpinBackoff) -> Bool {
        guard isOnlyOneAwake, ActorSystem.processorCount > 1, backoff.allowsSpin() else { return false }
        let start = MonotonicClock.now
        while true {
            let hasFound = watchQueues(worker)
            let time = MonotonicClock.now - start
            if hasFound || time > Self.spinLimit {
                // Work that is found late is a failure too: this thread has lost its processor, and a sleeping thread
                // would have got it back sooner.
                backoff.record(hasPaid: time <= Self.spinLimit)
                return hasFound
            }
            guard isOnlyOneAwake else { return false }
            Pause.offerProcessor()
        }
    }

    /// Relaxed: a hint. `park` makes the check that loses no work.
    private var isOnlyOneAwake: Bool { awake.load(ordering: .relaxed) == 1 }

    private func watchQueues(_ worker: WorkerPointer) -> Bool {
        // Relaxed: hints, and only this thread fills its next-slot.
        if hasPoller.load(ordering: .relaxed) {
            lookForEvents(worker)
            if worker.pointee.nextSlot.load(ordering: .relaxed) != 0 || worker.pointee.hasQueuedItems { return true }
        }
        guard spinSlot.open() else { return hasSharedWork }
        for _ in 0..<Self.checksPerYield where !spinSlot.isFilled && !hasSharedWork { conclave_cpu_relax() }
        guard let item = spinSlot.close() else { return hasSharedWork }
        // Not the next-slot: shared work may run first, and no other worker takes from there.
        worker.push(item)
        return true
    }
}

/// Passes an actor from a sender to the spinning worker in one cache line. The shared queue needs three.
///
/// The worker that opens the slot also closes it, and does nothing in between that could take long.
struct SpinSlot: ~Copyable, @unchecked Sendable {
    // SAFETY: `word` is constant, and what it points to is atomic.
    /// `closed`, `opened` or the bits of an item.
    private let word: UnsafeMutablePointer<Atomic<UInt>>

    private static var closed: UInt { 0 }
    private static var opened: UInt { 2 }

    init() {
        word = UnsafeMutableRawPointer.allocate(byteCount: CacheLine.pairBytes, alignment: CacheLine.pairBytes)
            .initializeMemory(as: Atomic<UInt>.self, to: Atomic(Self.closed))
    }

    deinit { word.deallocate() }

    /// Returns false if another worker has the slot. Relaxed: nothing is passed on.
    func open() -> Bool {
        word.pointee.compareExchange(expected: Self.closed, desired: Self.opened, ordering: .relaxed).exchanged
    }

    /// Returns false if no worker waits. Releasing: the worker sees what the item's last holder wrote.
    func offer(_ item: WorkItem) -> Bool {
        word.pointee.compareExchange(expected: Self.opened, desired: item.bits, ordering: .releasing).exchanged
    }

    /// Relaxed: `close` decides.
    var isFilled: Bool { word.pointee.load(ordering: .relaxed) != Self.opened }

    /// Acquiring: see `offer`.
    func close() -> WorkItem? {
        let bits = word.pointee.exchange(Self.closed, ordering: .acquiring)
        return bits == Self.opened ? nil : WorkItem(bits: bits)
    }
}
