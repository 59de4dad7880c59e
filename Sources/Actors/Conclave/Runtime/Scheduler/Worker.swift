internal import ConclavePlatform
public import ConclaveSystem
public import Synchronization

/// A worker's queues. Its own thread adds and takes items. Other workers steal from the run queue and, if the worker is
/// stuck, from the next-slot.
@usableFromInline
struct WorkerState: ~Copyable {
    /// The actor or job woken last. It runs next, so that a request and its reply need no other thread. 0 if empty.
    @usableFromInline let nextSlot = Atomic<UInt>(0)
    /// The number of batches begun. If it does not change, the thread is still in the same batch.
    @usableFromInline let batches = Atomic<UInt32>(0)
    /// Whether the thread must check in with the scheduler after its batch: it may have been replaced.
    @usableFromInline let needsCheckIn = Atomic<Bool>(false)
    /// How many items batch `wakingBatch` has added to the run queue. Only the worker's own thread accesses it. Atomic
    /// because changing a plain field is an access to the whole struct, which other threads read.
    let wakeCount = Atomic<Int>(0)
    let wakingBatch = Atomic<UInt32>(0)
    /// The caller of the `SwiftActorJob` that the worker runs, which retains it. Relaxed: `enterJob` publishes it.
    let swiftActorCaller = Atomic<Unmanaged<ActorCell>?>(nil)
    /// The last batch whose woken actors avoid the next-slot: see `avoidNextSlot`. Atomic like `wakeCount`.
    @usableFromInline let floodingBatch = Atomic<UInt32>(0)
    /// The last batch that has spawned an actor. Atomic like `wakeCount`.
    let spawningBatch = Atomic<UInt32>(0)
    /// Until this time the spawn stack overtakes the run queue. 0 if the stack is not in use. Atomic like `wakeCount`.
    let depthFirstEnd = Atomic<UInt64>(0)
    /// The worker's scheduler. Not retained: a scheduler outlives its workers' threads.
    private let owner: Unmanaged<DispatchScheduler>
    @usableFromInline let schedulerID: UInt
    let index: Int
    /// Whether other threads may empty the next-slot at any time, because no heavy fence can rule out a race.
    let isRescuedAnytime = !DispatchScheduler.canObserveThreads
    let resumeQueues = ResumeQueues()
    /// Idle workers scan the queues below, while each batch writes the fields above.
    private let padding = CacheLine.Padding()
    let runQueue = RunQueue()
    /// Items that run depth first: see `Worker+DepthFirst.swift`. Invariant: empty if `depthFirstEnd` is 0.
    let spawnStack = RunQueue()

    init(index: Int, scheduler: DispatchScheduler) {
        self.index = index
        owner = Unmanaged.passUnretained(scheduler)
        schedulerID = UInt(bitPattern: ObjectIdentifier(scheduler))
    }

    /// Whether another worker could steal an item.
    var hasQueuedItems: Bool { !runQueue.isEmpty || !spawnStack.isEmpty }

    var scheduler: DispatchScheduler { owner.takeUnretainedValue() }

    /// Calls `body` with the scheduler without reference counting, which would make all workers write to one word.
    func withScheduler<Result>(_ body: (DispatchScheduler) throws -> Result) rethrows -> Result {
        try owner._withUnsafeGuaranteedRef(body)
    }
}

@usableFromInline typealias WorkerPointer = UnsafeMutablePointer<WorkerState>

extension UnsafeMutablePointer where Pointee == WorkerState {
    /// Runs an actor next, moving the previous next item to the run queue. Only on the worker's own thread.
    @inlinable
    func wakeNext(_ header: CellPointer) { wakeNext(bits: UInt(bitPattern: header)) }

    @inlinable
    func wakeNext(bits woken: UInt) {
        // Relaxed: only this thread changes the two counts and fills the slot, so an empty slot stays empty.
        if pointee.floodingBatch.load(ordering: .relaxed) == pointee.batches.load(ordering: .relaxed) {
            queue(bits: woken)
        } else if pointee.nextSlot.load(ordering: .relaxed) == 0 {
            // Releasing: a thief sees what we wrote before the wake-up.
            pointee.nextSlot.store(woken, ordering: .releasing)
        } else {
            displaceNext(by: woken)
        }
        shareItemsIfReplaced()
    }

    /// A replaced worker may never finish its batch. `giveUp` sets the flag, runs the global fence and empties the
    /// queues. Either `giveUp` sees the caller's item, or the caller sees the flag.
    @inlinable @inline(__always)
    func shareItemsIfReplaced() {
        Fence.free()
        if pointee.needsCheckIn.load(ordering: .relaxed) { shareItems() }
    }

    /// Passes this worker's items to the other workers.
    @usableFromInline @inline(never)
    func shareItems() {
        conclave_enter_section()  // see `queue`
        defer { conclave_leave_section() }
        pointee.withScheduler { if $0.shareItems(of: self) { $0.notifyOfWork() } }
    }

    /// Runs an actor after all others that wait for this worker. Called by the worker's own thread.
    func wakeLast(bits: UInt) {
        flushSpawnStack()
        if hasNoItems { wakeNext(bits: bits) } else { queue(bits: bits) }
    }

    /// Call it after `flushSpawnStack`, on the worker's own thread. Relaxed: only this thread fills the slot.
    var hasNoItems: Bool { pointee.nextSlot.load(ordering: .relaxed) == 0 && pointee.runQueue.isEmpty }

    @usableFromInline @inline(never)
    func displaceNext(by woken: UInt) {
        let displaced = pointee.nextSlot.exchange(woken, ordering: .acquiringAndReleasing)
        guard displaced != 0 else { return }
        if hasSpawned { queueDepthFirst(WorkItem(bits: displaced)) } else { queue(bits: displaced) }
    }

    /// Adds an item to the end of the run queue and wakes an idle worker. Called by the worker's own thread.
    @usableFromInline
    func queue(bits: UInt) {
        // A stack overflow here would lose the item, because no other thread knows about it yet.
        conclave_enter_section()
        defer { conclave_leave_section() }
        recordWake()
        push(WorkItem(bits: bits))
        pointee.withScheduler { $0.notifyOfWork() }
    }

    /// Counts an item that the current batch has queued. Relaxed: see `wakeCount`.
    func recordWake() {
        let batch = pointee.batches.load(ordering: .relaxed)
        let isFirst = batch != pointee.wakingBatch.load(ordering: .relaxed)
        if isFirst { pointee.wakingBatch.store(batch, ordering: .relaxed) }
        pointee.wakeCount.store(isFirst ? 1 : pointee.wakeCount.load(ordering: .relaxed) &+ 1, ordering: .relaxed)
    }

    /// Lets other workers run `header`'s actor, which has a backlog, if it waits in the next-slot. For the rest of this
    /// batch, woken actors avoid that slot. Called by the worker's own thread.
    @usableFromInline
    func recordBacklog(of header: CellPointer) {
        // Relaxed: only this thread fills the slot.
        guard pointee.nextSlot.load(ordering: .relaxed) == UInt(bitPattern: header) else { return }
        avoidNextSlot()
    }

    /// Empties the next-slot into the run queue, and keeps it empty for this batch. Called by the worker's own thread.
    func avoidNextSlot() {
        pointee.floodingBatch.store(pointee.batches.load(ordering: .relaxed), ordering: .relaxed)
        conclave_enter_section()  // see `queue`
        defer { conclave_leave_section() }
        if let next = rescueNext() { wakeNext(bits: next.bits) }
    }

    /// Whether the current batch has woken enough actors that it should end and let them run.
    var hasWokenMany: Bool {
        pointee.wakeCount.load(ordering: .relaxed) >= BatchLimit.wakes
            && pointee.wakingBatch.load(ordering: .relaxed) == pointee.batches.load(ordering: .relaxed)
    }

    /// Appends to the run queue, or else passes the item to `inject`. Called by the worker's own thread.
    func push(_ item: WorkItem) {
        if item.isExpedited || !pointee.runQueue.push(item) { pointee.withScheduler { $0.inject(item) } }
    }

    /// Empties the next-slot. Called by the worker's own thread between two batches.
    ///
    /// Avoids an exchange, which costs as much as sending a message. Other threads call `rescueNext` only while this
    /// thread is stuck in a batch, as seen by `ThreadPointer.observe`. This thread cannot leave that batch without
    /// seeing `needsCheckIn`. Checking in takes the scheduler's lock, so any rescue has finished before the thread
    /// calls this method.
    func takeNext() -> WorkItem? {
        let bits = pointee.nextSlot.load(ordering: .relaxed)
        guard bits != 0 else { return nil }
        if pointee.isRescuedAnytime { return rescueNext() }
        pointee.nextSlot.store(0, ordering: .relaxed)
        return WorkItem(bits: bits)
    }

    /// Atomically empties a thread's next-slot. Called by that thread, or, if it is stuck or gone, by another thread
    /// under the scheduler's lock.
    func rescueNext() -> WorkItem? {
        guard pointee.nextSlot.load(ordering: .relaxed) != 0 else { return nil }
        let bits = pointee.nextSlot.exchange(0, ordering: .acquiring)
        return bits == 0 ? nil : WorkItem(bits: bits)
    }
}
