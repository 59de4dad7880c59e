internal import Synchronization

extension ThreadState {
    /// The maximum number of consecutive loans by one task. Without a limit, the task might never suspend.
    static var lendings: Int { 64 }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Records a loan. A task's loans may add up to about the length of one batch.
    ///
    /// - Parameter left: the remaining loans, including this one.
    fileprivate func noteLending(_ left: Int) {
        pointee.lendingsLeft = left - 1
        let lent = ThreadState.lendings - left + 1
        // Reads the clock after 2, 4, 8, … loans, as a batch does.
        guard lent > 1, lent & (lent - 1) == 0 else { return }
        let now = MonotonicClock.now
        if pointee.lentSince == 0 { pointee.lentSince = now }
        if now &- pointee.lentSince > BatchLimit.nanoseconds { pointee.lendingsLeft = 0 }
    }
}

extension ActorCell {
    /// Whether the calling task may run this actor here, on one of its workers or on Swift's global executor.
    ///
    /// False if the worker's next-slot is in use, because no other worker takes from it. False with trap isolation,
    /// because a trap would lose the task along with its thread.
    @usableFromInline @inline(never)
    var canBorrowThread: Bool {
        let thread = ThreadState.current
        guard isPlain.load(ordering: .relaxed) else { return false }
        guard let worker = thread.pointee.worker else { return canBorrowTaskThread(thread) }
        return thread.pointee.lendingsLeft > 0
            && worker.pointee.schedulerID == header.pointee.workersID.load(ordering: .relaxed)
            && worker.pointee.nextSlot.load(ordering: .relaxed) == 0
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
        guard thread.pointee.worker != nil else { return runOnTaskThread(thread) }
        let left = thread.pointee.lendingsLeft
        thread.pointee.lendingsLeft = 0
        let memory = header
        if RunnableCell(memory).runBatch(), let worker = thread.pointee.worker {
            worker.queue(bits: UInt(bitPattern: memory))
        }
        thread.enterJob()
        thread.noteLending(left)
    }
}
