// Runs an idle actor on the thread of a task that asks it, if the actor has declared that its handlers are short.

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

/// How long tasks have lent one thread to the actors that they ask.
struct ThreadLoans {
    /// How many more times the current task may lend the thread. 0 outside tasks on workers.
    var left = 0
    /// The first clock reading since the current task began lending the thread, or 0.
    var since: UInt64 = 0
    /// Recent loans by tasks on Swift's global executor.
    var series = LoanSeries.none
}

extension ActorSystem {
    /// Whether an actor with these options may run on the thread of a task.
    func lendsTaskThreads(to options: SpawnOptions) -> Bool {
        (options.borrowsTaskThreads ?? borrowsTaskThreads) && options.runsOn == .workers && scheduler.allowsTaskThreads
    }
}

extension ThreadState {
    /// The maximum number of consecutive loans by one task. Without a limit, the task might never suspend.
    static var lendings: Int { 64 }

    /// Called before a task on this thread is suspended.
    ///
    /// Never inlined: the task may resume on another thread, and the compiler must not reuse this thread's state.
    @inline(never)
    static func endLoanSeries() { current.pointee.loans.series = .none }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Records a loan. A task's loans may add up to about the length of one batch.
    ///
    /// - Parameter left: the remaining loans, including this one.
    fileprivate func recordLending(_ left: Int) {
        pointee.loans.left = left - 1
        let lent = ThreadState.lendings - left + 1
        // Reads the clock after 2, 4, 8, … loans, as a batch does.
        guard lent > 1, lent & (lent - 1) == 0 else { return }
        let now = MonotonicClock.now
        if pointee.loans.since == 0 { pointee.loans.since = now }
        if now &- pointee.loans.since > BatchLimit.nanoseconds { pointee.loans.left = 0 }
    }
}

extension ActorCell {
    /// Whether the calling task may run this actor here, on one of its workers or on Swift's global executor.
    ///
    /// False if the worker's next-slot is in use, because no other worker takes from it.
    @usableFromInline @inline(never)
    var canBorrowThread: Bool {
        // Relaxed: no other data depends on the flags, and the mailbox decides who runs the actor.
        guard borrowsTaskThreads.load(ordering: .relaxed), usesFastPath.load(ordering: .relaxed) else { return false }
        let thread = ThreadState.current
        // The ask of a handler must notice its abandonment, and the handler must survive the other actor's trap.
        guard let worker = thread.pointee.worker else {
            return canBorrowTaskThread(thread) && HandlerTask.inherited == nil
        }
        return thread.pointee.loans.left > 0
            && header.pointee.mayRunNext(on: worker.pointee.schedulerID)
            && worker.pointee.nextSlot.load(ordering: .relaxed) == 0 && HandlerTask.inherited == nil
    }

    /// Puts a message in the mailbox. If the actor was idle, runs it on this thread. Requires `canBorrowThread`.
    ///
    /// This saves suspending the task, which costs several times as much as the message.
    @usableFromInline @inline(never)
    func sendLendingThread(_ node: NodePointer) {
        let thread = ThreadState.current
        guard link(node) else { return }
        // Relaxed: as in `wake`.
        if header.pointee.isTerminated.load(ordering: .relaxed) {
            drainTerminated(sender: nil)
            return
        }
        guard let worker = thread.pointee.worker else { return runOnTaskThread(thread) }
        let left = thread.pointee.loans.left
        thread.pointee.loans.left = 0
        // Not the next-slot: the task may keep this worker, and no other worker takes from there.
        if RunnableCell(header).runMessage(thread) { worker.queue(bits: UInt(bitPattern: header)) }
        thread.enterJob()
        thread.recordLending(left)
    }

    /// Stops this actor from borrowing threads, because it has declared that it blocks. Relaxed: see `canBorrowThread`.
    func refuseTaskThreads() { borrowsTaskThreads.store(false, ordering: .relaxed) }

    /// Whether the calling task may run this actor on its thread, which is not one of our workers.
    ///
    /// False on the main thread and on a Swift actor, whose other callers would wait. Also false on a task's preferred
    /// executor, which may serve sockets or a user interface. False at background priority, because urgent messages
    /// would wait for a handler that gets little processor time. False in a `HandlerJob`, whose thread has an actor.
    private func canBorrowTaskThread(_ thread: ThreadPointer) -> Bool {
        TaskThreads.limit > 0 && thread.pointee.job.executor == nil && !thread.pointee.loans.series.isOver
            && conclave_is_on_global_executor() != 0 && Task.currentPriority > .background
    }

    /// Handles one message on the calling task's thread. The actor was idle, and the caller has the scheduling right.
    private func runOnTaskThread(_ thread: ThreadPointer) {
        guard TaskThreads.take() else { return header.schedule(thread) }
        let start = MonotonicClock.now
        thread.pointee.loanStart.store(start, ordering: .relaxed)
        if RunnableCell(header).runMessage(thread) { header.schedule(thread) }
        thread.pointee.loanStart.store(0, ordering: .relaxed)
        let end = MonotonicClock.now
        thread.pointee.loans.series = thread.pointee.loans.series.adding(from: start, to: end)
        TaskThreads.giveBack()
    }
}

extension RunnableCell {
    /// Runs one message as a part of the asking task. Leaves everything else to the actor's workers: more messages,
    /// system mail, and the clean-up if the handler failed or stopped the actor.
    ///
    /// - Returns: true if the caller keeps the scheduling right and must reschedule the actor.
    fileprivate func runMessage(_ thread: ThreadPointer) -> Bool {
        thread.pointee.current = incarnation
        thread.pointee.batch.messagesToFirstCheck = 1
        thread.pointee.batch.yieldsAtCheck = true
        thread.enter(incarnation)
        // The watchdog checks workers anyway.
        if thread.pointee.worker == nil {
            header.pointee.cell.owningSystem._withUnsafeGuaranteedRef { $0.scheduler.watchLoan() }
        }
        let end = header.pointee.runtime.runBatch(self)
        thread.pointee.batch.yieldsAtCheck = false
        thread.pointee.batch.messagesToFirstCheck = BatchLimit.firstClockCheck
        thread.pointee.current = nil
        if end == .idle { return false }
        thread.leave()
        defer { thread.restoreDelivery() }
        if incarnation.finishIfAbandoned() { return false }
        return end == .needsAttention || !header.becomeIdleIfEmpty(thread)
    }
}
