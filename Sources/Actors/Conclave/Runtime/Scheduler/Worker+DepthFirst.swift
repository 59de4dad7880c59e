// Runs a tree of actors depth first, so that few of its actors are alive at a time.
//
// What a batch wakes after a spawn goes to the worker's spawn stack, while the run queue waits. So after the time of
// one batch, the worker moves the whole stack to its run queue. It reads the clock before it takes from the stack, so
// slow children cannot extend that time. The stack moves earlier if:
//
// - a batch leaves messages in its mailbox, or wakes an actor that has called `runAfterReadyActors`
// - a spawning batch queues more than `fanOutLimit` items, or the stack is full
// - the worker's next slot has been used `nextSlotLimit` times in a row
//
// A worker that blocks or hangs passes its stack to the shared queue, with its other work. Idle workers scan the stack
// and the run queue, so both lie on other cache lines than the fields that each batch writes.
//
// Only the worker's own thread calls these methods, so their accesses are relaxed.

internal import ConclavePlatform
internal import Synchronization

extension UnsafeMutablePointer where Pointee == WorkerState {
    /// If a batch queues more items than this, they all run in order.
    private static var fanOutLimit: Int { 16 }

    func recordSpawn() { pointee.spawningBatch.store(pointee.batches.load(ordering: .relaxed), ordering: .relaxed) }

    /// Whether the current batch has spawned an actor.
    var hasSpawned: Bool { pointee.spawningBatch.load(ordering: .relaxed) == pointee.batches.load(ordering: .relaxed) }

    /// Like `queue`, for a batch that has spawned an actor.
    @inline(never)
    func queueDepthFirst(_ item: WorkItem) {
        conclave_enter_section()  // see `queue`
        defer { conclave_leave_section() }
        recordWake()
        if pointee.depthFirstEnd.load(ordering: .relaxed) == 0 {
            pointee.depthFirstEnd.store(MonotonicClock.now + BatchLimit.nanoseconds, ordering: .relaxed)
        }
        if pointee.wakeCount.load(ordering: .relaxed) > Self.fanOutLimit || !pointee.spawnStack.push(item) {
            flushSpawnStack()
            push(item)
        }
        pointee.withScheduler { $0.notifyOfWork() }
    }

    /// Takes the newest item of the spawn stack until its time is up, and otherwise the oldest of the run queue.
    @inline(__always)
    func takeQueued() -> WorkItem? {
        let end = pointee.depthFirstEnd.load(ordering: .relaxed)
        if end == 0 { return pointee.runQueue.pop() }
        if MonotonicClock.now < end, let item = pointee.spawnStack.popNewest() { return item }
        return takeOldest()
    }

    /// Gives the run queue its turn. Nothing else renews the time of the spawn stack.
    @inline(never)
    func takeOldest() -> WorkItem? {
        flushSpawnStack()
        pointee.depthFirstEnd.store(0, ordering: .relaxed)
        return pointee.runQueue.pop()
    }

    /// Moves the items of the spawn stack to the end of the run queue, oldest first.
    func flushSpawnStack() {
        if pointee.spawnStack.isEmpty { return }
        conclave_enter_section()  // see `queue`
        defer { conclave_leave_section() }
        while let item = pointee.spawnStack.pop() { push(item) }
        // A worker that parked meanwhile may have missed an item that was between the two queues.
        pointee.withScheduler { $0.notifyOfWork() }
    }
}
