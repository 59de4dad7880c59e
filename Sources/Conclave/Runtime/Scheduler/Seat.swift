internal import Dispatch

/// A worker's slot in the scheduler. There are `workerCount` seats, plus one per thread blocked in a handler.
final class Seat: @unchecked Sendable {
    // SAFETY: the variables are only accessed under the scheduler's `lock`. `WorkerState` documents how its own fields
    // are guarded.

    enum Occupancy {
        /// The seat has no thread.
        case absent
        /// The thread waits for work.
        case parked
        /// The thread runs or searches for work. Only these seats count as `awake`.
        case running
        /// A handler has declared that it blocks.
        case blocked
        /// A handler blocks or computes for too long without declaring it.
        case stuck
    }

    let worker: WorkerPointer
    let wakeUp = DispatchSemaphore(value: 0)
    /// A new serial queue gets a thread at once, even if many threads are blocked.
    private(set) var queue: DispatchQueue
    var occupancy = Occupancy.absent
    /// The thread's state. Invariant: not nil while the loop runs, nil while `absent`.
    var thread: ThreadPointer?
    /// Whether the code on its thread was abandoned. Nothing waits for that thread any more.
    var isAbandoned = false
    /// Whether the seat holds a reservation in `ThreadBudget` for the thread that its handler keeps.
    var holdsBudget = false

    init(index: Int, scheduler: DispatchScheduler) {
        worker = .allocate(capacity: 1)
        worker.initialize(to: WorkerState(index: index, scheduler: scheduler))
        queue = DispatchQueue(label: "conclave.worker.\(index)")
    }

    /// Replaces the queue. The old thread never returns, so the old queue cannot run anything again.
    func renewQueue() { queue = DispatchQueue(label: queue.label) }

    deinit {
        worker.deinitialize(count: 1)
        worker.deallocate()
    }

    /// Call when the handler no longer keeps its thread, or when the seat has been given up.
    func releaseBudget() {
        if holdsBudget { ThreadBudget.giveBack() }
        holdsBudget = false
    }
}
