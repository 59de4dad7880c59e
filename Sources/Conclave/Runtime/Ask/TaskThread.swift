// Runs an idle actor on the thread of a task that asks it, if the task runs on Swift's global executor.

internal import ConclavePlatform
internal import Synchronization

/// A process-wide count of the threads of Swift's global executor that are currently running actors.
private enum TaskThreads {
    private static let lent = Atomic<Int>(0)

    /// One of the executor's threads always stays free for tasks, because a handler may be waiting for a task.
    static let limit = ActorSystem.allowedProcessors - 1

    /// Returns false if `limit` threads are still on loan after a brief spin.
    static func take() -> Bool {
        // Relaxed: no other data depends on the count.
        for _ in 0..<BatchLimit.linkSpins {
            if lent.wrappingAdd(1, ordering: .relaxed).newValue <= limit { return true }
            giveBack()
            conclave_cpu_relax()
        }
        return false
    }

    static func giveBack() { lent.wrappingSubtract(1, ordering: .relaxed) }
}

/// The loans of one thread between two suspensions of its tasks.
///
/// A task that asks in a loop would otherwise keep its thread, and the tasks that wait for a thread would starve.
struct LoanSeries {
    private let start: UInt64
    private let end: UInt64

    static let none = LoanSeries(start: 0, end: 0)

    /// Whether the next task that asks must be suspended. True once the series is as long as a batch.
    var isOver: Bool { end &- start > BatchLimit.nanoseconds }

    /// Adds a loan, or starts a new series if the gap since the last one is longer than a batch.
    ///
    /// Not a mutating function, because the thread sanitizer would treat a call as a write to the whole thread state.
    func adding(from start: UInt64, to end: UInt64) -> LoanSeries {
        LoanSeries(start: start &- self.end > BatchLimit.nanoseconds ? start : self.start, end: end)
    }
}

extension ThreadState {
    /// Called before a task on this thread is suspended.
    ///
    /// Never inlined: the task may resume on another thread, and the compiler must not reuse this thread's state.
    @inline(never)
    static func endLoanSeries() { current.pointee.loanSeries = .none }
}

extension ActorCell {
    /// Whether the calling task may run this actor on its thread, which is not one of our workers.
    ///
    /// False on the main thread and on a Swift actor, whose other callers would wait. Also false on a task's preferred
    /// executor, which may serve sockets or a user interface. False at background priority, because urgent messages
    /// would wait for a handler that gets little processor time.
    func canBorrowTaskThread(_ thread: ThreadPointer) -> Bool {
        TaskThreads.limit > 0 && !thread.pointee.loanSeries.isOver
            && conclave_is_on_global_executor() != 0 && Task.currentPriority > .background
    }

    /// Handles one message on the calling task's thread. The actor was idle, and the caller has the scheduling right.
    func runOnTaskThread(_ thread: ThreadPointer) {
        guard TaskThreads.take() else { return header.schedule(thread) }
        let start = MonotonicClock.now
        thread.pointee.loanStart.store(start, ordering: .relaxed)
        if RunnableCell(header).runMessage(thread) { header.schedule(thread) }
        thread.pointee.loanStart.store(0, ordering: .relaxed)
        let end = MonotonicClock.now
        thread.pointee.loanSeries = thread.pointee.loanSeries.adding(from: start, to: end)
        TaskThreads.giveBack()
    }
}
