internal import ConclavePlatform
internal import Dispatch

/// The queues and the thread of a worker. `Seating` records what the thread does.
final class Seat: @unchecked Sendable {
    // SAFETY: the variables are only accessed under the scheduler's `lock`. `WorkerState` documents how its own fields
    // are guarded.

    let index: Int
    let worker: WorkerPointer
    let wakeUp = DispatchSemaphore(value: 0)
    /// The thread's state. Invariant: not nil while the loop runs, nil while `absent`.
    var thread: ThreadPointer?

    init(index: Int, scheduler: DispatchScheduler) {
        self.index = index
        worker = .allocate(capacity: 1)
        worker.initialize(to: WorkerState(index: index, scheduler: scheduler))
    }

    /// Gives the seat a thread. It is not Dispatch's, so the workers of any number of systems leave those to the host.
    func start() {
        let scheduler = worker.pointee.scheduler
        // SAFETY: the new thread takes over this reference. The scheduler keeps its seats alive.
        let owner = Unmanaged.passRetained(scheduler)
        let run: @convention(c) (UnsafeMutableRawPointer) -> UnsafeMutableRawPointer? = { context in
            let seat = Unmanaged<Seat>.fromOpaque(context).takeUnretainedValue()
            let scheduler = Unmanaged.passUnretained(seat.worker.pointee.scheduler).takeRetainedValue()
            withExtendedLifetime(scheduler) { $0.run(seat) }
            return nil
        }
        if conclave_start_thread(run, Unmanaged.passUnretained(self).toOpaque()) != 0 { return }
        // Dispatch has an idle thread, or waits until the process may have another one.
        DispatchQueue(label: "conclave.worker").async { owner.takeRetainedValue().run(self) }
    }

    deinit { worker.deinitialize(count: 1).deallocate() }
}
