internal import Synchronization

/// Why `Context.blocking` did not run its code.
public enum BlockingError: Error, Hashable {
    /// Blocking code already occupies `limit` threads, and one more could leave none to run actors.
    case tooManyThreads(limit: Int)
}

extension BlockingError: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .tooManyThreads(let limit): "\(limit) threads of this process are already running blocking code"
        }
    }
}

extension Context {
    /// Runs blocking code on this thread while another thread runs the other actors.
    ///
    /// The handler and this actor's mailbox wait for `body`. Other actors are not delayed. If no other actor has work,
    /// the cost is about that of an uncontended lock. On an actor with its own thread, this method only runs `body`.
    /// - Returns: what `body` returns.
    /// - Throws: what `body` throws, or `BlockingError` without running `body` if no thread is left to take over.
    public func blocking<Result>(_ body: () throws -> Result) throws -> Result { try runBlocking(body) }
}

/// `Context.blocking` for code without a context. On a thread that is not a worker, it just runs `body`.
package func runBlocking<Result>(_ body: () throws -> Result) throws -> Result {
    let thread = ThreadState.current
    thread.pointee.current?.call { cell in
        if cell.incarnation.pointee.needsAttention { cell.failDroppedAsks() }
        cell.refuseTaskThreads()
        thread.pointee.loanStart.store(0, ordering: .relaxed)  // nothing to report
    }
    guard let worker = thread.pointee.worker else { return try body() }
    try worker.pointee.scheduler.beginBlocking(worker)
    // Detach the worker, so that actors woken by `body` do not wait in this blocked thread's queues.
    thread.pointee.worker = nil
    defer {
        thread.pointee.worker = worker
        worker.pointee.scheduler.endBlocking(worker)
    }
    return try body()
}

extension DispatchScheduler {
    /// Called before the calling thread, which has `worker`'s seat, blocks.
    fileprivate func beginBlocking(_ worker: WorkerPointer) throws(BlockingError) {
        guard ThreadBudget.take() else { throw .tooManyThreads(limit: ThreadBudget.limit) }
        shareItems(of: worker)
        lock.lock()
        updateSeating { $0.block(worker.pointee.index) }
        handOnPolling()
        lock.unlock()
        if isWorkQueued { notifyOfWork() }
    }

    /// Called when the thread resumes. If it was replaced and is now surplus, it parks after the batch.
    fileprivate func endBlocking(_ worker: WorkerPointer) {
        lock.lock()
        if updateSeating({ $0.unblock(worker.pointee.index) }) {
            worker.pointee.needsCheckIn.store(true, ordering: .relaxed)
        }
        let mustWatch = watch.begin()
        lock.unlock()
        if mustWatch { scheduleCheck() }
    }
}
