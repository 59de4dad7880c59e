internal import Dispatch

/// The queues and the thread of a worker. `WorkerStates` records what the thread does.
final class WorkerSlot: @unchecked Sendable {
    // SAFETY: the variables are only accessed under the scheduler's `lock`. `WorkerState` documents how its own fields
    // are guarded.

    let index: Int
    let worker: WorkerPointer
    let wakeUp = DispatchSemaphore(value: 0)
    /// The thread's state. Invariant: not nil while the loop runs, nil while `absent`.
    var thread: ThreadPointer?

    init(index: Int, scheduler: DispatchScheduler) {
        self.index = index
        // Whole pairs of cache lines. If two workers share a line, each runs at less than half its rate.
        let pair = CacheLine.pairBytes
        let bytes = (MemoryLayout<WorkerState>.size + pair - 1) / pair * pair
        let memory = UnsafeMutableRawPointer.allocate(byteCount: bytes, alignment: pair)
        worker = memory.bindMemory(to: WorkerState.self, capacity: 1)
        worker.initialize(to: WorkerState(index: index, scheduler: scheduler))
    }

    deinit { worker.deinitialize(count: 1).deallocate() }
}
