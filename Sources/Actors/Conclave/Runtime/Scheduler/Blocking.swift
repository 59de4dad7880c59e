internal import Synchronization

extension Context {
    /// Runs blocking code on this thread while another thread runs the other actors.
    ///
    /// ```swift
    /// mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
    ///     switch message {
    ///     case .read(let path, let reply):
    ///         reply(try context.blocking { try? String(contentsOfFile: path, encoding: .utf8) })
    ///     }
    /// }
    /// ```
    ///
    /// The handler and this actor's mailbox wait for `body`. Other actors are not delayed. If no other actor has work,
    /// the cost is about that of an uncontended lock. On an actor with its own thread, this method only runs `body`.
    ///
    /// A process has up to 223 threads for blocking code. If all are in use, `body` runs anyway and keeps its worker
    /// until one is free. Once all workers are kept, other actors wait in their queues.
    /// - Returns: what `body` returns.
    /// - Throws: what `body` throws.
    public func blocking<Result>(_ body: () throws -> Result) throws -> Result { try runBlocking(body) }
}

/// `Context.blocking` for code without a context. On a thread that is not a worker, it just runs `body`.
package func runBlocking<Result>(_ body: () throws -> Result) throws -> Result {
    let thread = ThreadState.current
    thread.sendingIncarnation?.call { cell in
        if cell.incarnation.pointee.needsAttention { cell.failDroppedAsks() }
        cell.refuseTaskThreads()
        thread.pointee.loanStart.store(0, ordering: .relaxed)  // nothing to report
    }
    guard let worker = thread.pointee.worker else { return try body() }
    let waiting = worker.pointee.scheduler.beginBlocking(worker)
    // Detach the worker, so that actors woken by `body` do not wait in this blocked thread's queues.
    thread.pointee.worker = nil
    defer {
        thread.pointee.worker = worker
        waiting?.withdraw()
        worker.pointee.scheduler.endBlocking(worker)
    }
    return try body()
}

/// A blocked worker that waits for a thread to replace it.
private final class LateReplacement: @unchecked Sendable {
    // SAFETY: `worker` is only accessed under `mutex`. Only the blocked thread uses `ticket`.
    private let mutex = Mutex(())
    /// Nil once the blocking code has returned.
    private var worker: WorkerPointer?
    private var ticket: ThreadBudget.Ticket?

    init(_ worker: WorkerPointer) {
        self.worker = worker
        let scheduler = worker.pointee.scheduler
        let thread = UInt(bitPattern: ThreadState.current)
        ticket = scheduler.whenThreadIsTaken { [self] in
            mutex.withLock { _ in
                // After a trap in the blocking code, the worker slot belongs to another thread.
                guard let worker = self.worker, scheduler.isSlot(of: worker, heldBy: thread) else {
                    return ThreadBudget.giveBack()
                }
                scheduler.replaceBlocked(worker)
            }
        }
    }

    /// When this returns, the replacement is complete or will not happen.
    func withdraw() {
        mutex.withLock { _ in worker = nil }
        if let ticket { ThreadBudget.withdraw(ticket) }
    }
}

extension DispatchScheduler {
    /// Called before the calling thread, which has `worker`'s slot, blocks.
    fileprivate func beginBlocking(_ worker: WorkerPointer) -> LateReplacement? {
        shareItems(of: worker)
        if ThreadBudget.take() {
            replaceBlocked(worker)
            return nil
        }
        if isWorkQueued { notifyOfWork() }
        return LateReplacement(worker)
    }

    fileprivate func isSlot(of worker: WorkerPointer, heldBy thread: UInt) -> Bool {
        lock.withLock { UInt(bitPattern: workerSlots[worker.pointee.index].thread) == thread }
    }

    /// Lets another thread take over. The caller has reserved it in `ThreadBudget`.
    fileprivate func replaceBlocked(_ worker: WorkerPointer) {
        lock.lock()
        updateWorkerStates { $0.block(worker.pointee.index) }
        handOnPolling()
        lock.unlock()
        if isWorkQueued { notifyOfWork() }
    }

    /// Called when the thread resumes. If it was replaced and is now surplus, it parks after the batch.
    fileprivate func endBlocking(_ worker: WorkerPointer) {
        lock.lock()
        if updateWorkerStates({ $0.unblock(worker.pointee.index) }) {
            worker.pointee.needsCheckIn.store(true, ordering: .relaxed)
        }
        let mustWatch = watch.begin()
        lock.unlock()
        if mustWatch { scheduleCheck() }
    }
}
