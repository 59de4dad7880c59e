internal import Dispatch

/// The queues and the thread of a worker. `Seating` records what the thread does.
final class Seat: @unchecked Sendable {
    // SAFETY: the variables are only accessed under the scheduler's `lock`. `WorkerState` documents how its own fields
    // are guarded.

    let index: Int
    let worker: WorkerPointer
    let wakeUp = DispatchSemaphore(value: 0)
    /// A new serial queue gets a thread at once, even if many threads are blocked.
    private(set) var queue: DispatchQueue
    /// The thread's state. Invariant: not nil while the loop runs, nil while `absent`.
    var thread: ThreadPointer?

    init(index: Int, scheduler: DispatchScheduler) {
        self.index = index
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
}
