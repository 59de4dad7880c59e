// Handlers and hooks that never return, because they trapped or overran the actor's deadline.

internal import Synchronization

extension ActorCell {
    /// Gives the actor a new incarnation, and leaves the old one to the code that still uses it.
    ///
    /// The caller has the scheduling right, or holds the thread that has it: see `ThreadPointer.leaveCode`. If the
    /// code has a task, the caller also has the `HandlerLock`.
    ///
    /// - Parameter isSuspended: no thread has the turn of the code's task.
    /// - Returns: the task of an asynchronous handler, which must be cancelled.
    func abandonCode(isSuspended: Bool = false) -> Task<Void, Never>? {
        let old = incarnation
        let code = AbandonedCode(old, of: self, isRunning: !isSuspended)
        old.pointee.abandoned = code
        old.pointee.isAbandoned = true
        // The mailbox loop then returns without touching the actor.
        old.pointee.needsAttention = true
        old.pointee.recordsActivity = false
        let new = memory.makeIncarnation(of: header, ThreadState.current)
        // Relaxed: see `CellHeader.incarnation`.
        header.pointee.incarnationAddress.store(new, ordering: .relaxed)
        sideTable?.handlerExecutor.take()?.abandon(to: code)
        return sideTable?.handler.take()
    }

    /// The actor was killed while its handler awaits. Releases the scheduling right.
    func abandonTask() {
        lane?.delegate?.codeWasLost()
        let task = abandonCode(isSuspended: true)
        handlerLock.release(ThreadState.current)
        task?.cancel()
        publishAbandonment(isAbandoned: true)
        header.schedule(ThreadState.current)
    }

    /// Ends the incarnation and releases the scheduling right if its task has trapped outside of the actor's jobs.
    ///
    /// The job of a Swift actor may also trap after the handler that has called it has returned.
    func endIfTaskHasTrapped() -> Bool {
        guard let executor = sideTable?.handlerExecutor, executor.trapSignal.load(ordering: .relaxed) != 0 else {
            return false
        }
        let signal = executor.trapSignal.exchange(0, ordering: .relaxed)
        // The incarnation that made the call is ending or has ended, and the next one must not fail for it.
        if !incarnation.pointee.isAwaiting { guard case .running = life.phase else { return false } }
        endAfterTrap(.failed(ActorTrap.trapped(TrapSignal(number: signal))), isFirstStart: false)
        return true
    }

    /// The caller has the scheduling right, which this releases.
    fileprivate func endAfterTrap(_ reason: ExitReason, isFirstStart: Bool) {
        // A handler and its child tasks may survive each other's traps.
        if lockOutHandler(of: incarnation) {
            incarnation.pointee.hasBehavior = false
            let task = abandonCode(isSuspended: true)
            handlerLock.release(ThreadState.current)
            task?.cancelOnOwnQueue()  // the lost thread may hold the task's lock
        }
        // Each trap costs a thread, and a key's next message starts it again. So a key retries such a start only once.
        // Relaxed: the caller has the scheduling right.
        if lane?.delegate != nil, isStarting.load(ordering: .relaxed),
            exchange(&ensureSideTable().starts.hasTrapped, with: true)
        {
            life.refuseRestart()
        }
        loseCode(reason, isFirstStart: isFirstStart)
    }

    func publishAbandonment(isAbandoned: Bool) {
        let type = header.pointee.runtime.messageType
        let handler = OverdueHandler(actor: path, messageType: type, isAbandoned: isAbandoned)
        system.publishAndPrint(.handlerOverdue(handler))
    }

    /// Ends the incarnation after the thread that ran it was lost. Releases the scheduling right.
    ///
    /// - Parameter isFirstStart: the lost code was the actor's first start, so there will be no other incarnation.
    func loseCode(_ reason: ExitReason, isFirstStart: Bool) {
        incarnation.pointee.hasBehavior = false  // a trapped frame may have left it half changed
        incarnation.pointee.isAwaiting = false
        incarnation.pointee.needsAttention = true  // the code may have dropped reply tokens
        sideTable?.handler = nil
        lane?.delegate?.codeWasLost()
        if header.pointee.runsOnOwnThread { makeOwnQueue() }  // the lost thread blocks the old one
        switch life.phase {
        case .starting:
            isStarting.store(false, ordering: .relaxed)
            if isFirstStart {
                releasePlace()
                withdrawReservedNames()
            }
            beginEnding(reason, isFinal: isFirstStart)
        case .running: requestEnd(reason)
        case .ending:
            reportFailure()
            life.beginEnding(reason)
        case .suspended, .terminated: break
        }
        // The caller's thread is not one of the scheduler's workers.
        header.schedule(ThreadState.current)
    }
}

extension UnsafeMutablePointer where Pointee == Incarnation {
    /// The thread that ran this incarnation has trapped, and never runs again.
    func loseThread(_ thread: ThreadPointer, _ reason: ExitReason, isFirstStart: Bool) {
        if pointee.hasTasks { unlock(thread) }
        guard let abandoned = pointee.abandoned else {
            return pointee.cell.endAfterTrap(reason, isFirstStart: isFirstStart)
        }
        if pointee.isAwaiting { return abandoned.passTurnOn() }
        withExtendedLifetime(pointee.cell) { $0.memory.free(self, ThreadState.current) }
    }

    /// Another actor's task has trapped in a job that had this incarnation's turn.
    func continueWithoutJob() {
        if let abandoned = pointee.abandoned { return abandoned.passTurnOn() }
        if pointee.header.pointee.runsOnOwnThread { pointee.cell.makeOwnQueue() }  // the lost thread blocks the old one
        pointee.header.schedule(ThreadState.current)
    }

    /// Cleans up if the code that has just returned was abandoned. Returns true in that case: the caller has lost the
    /// scheduling right, and must not touch this memory or the actor.
    func finishIfAbandoned() -> Bool {
        guard pointee.isAbandoned else { return false }
        pointee.abandoned?.proceed()
        return true
    }
}

/// Owns an incarnation whose actor has continued without it, until its code returns.
///
/// The code can change nothing: `call` ignores it, and its messages are discarded. The jobs of its task run one at a
/// time, beside the actor, and the last one destroys the behaviour.
final class AbandonedCode: @unchecked Sendable {
    // SAFETY: only the thread that has the turn uses `incarnation` and `cell`.
    private struct Turn {
        var isTaken: Bool
        var waiting = Ring<HandlerJob>()
    }

    private let incarnation: IncarnationPointer
    /// Keeps the header alive until the code has returned. Tasks that it has started may retain this object longer.
    private var cell: ActorCell?
    private let turn: Guarded<Turn>
    private let hasTask: Bool

    fileprivate init(_ incarnation: IncarnationPointer, of cell: ActorCell, isRunning: Bool) {
        self.incarnation = incarnation
        self.cell = cell
        hasTask = cell.sideTable?.handler != nil
        if hasTask { HandlerTask.abandonedCount.add(1, ordering: .relaxed) }
        turn = Guarded(Turn(isTaken: isRunning))
    }

    func enqueue(_ job: HandlerJob) {
        let wasTaken = turn.withLock { turn in
            turn.waiting.append(job)
            return exchange(&turn.isTaken, with: true)
        }
        if !wasTaken { passTurnOn() }
    }

    /// Lets a thread of the scheduler `proceed`. The caller has the turn.
    fileprivate func passTurnOn() {
        guard let cell else { preconditionFailure("abandoned code has a turn after its end") }
        cell.system.scheduler.schedule(mayBlock: cell.header.pointee.runsOnOwnThread) {
            ThreadState.current.pointee.loans.left = 0
            self.proceed()
            ThreadState.current.restoreDelivery()
        }
    }

    /// Runs the waiting jobs, and cleans up after the last one. The caller has the turn, which this releases.
    fileprivate func proceed() {
        let thread = ThreadState.current
        thread.leave()
        thread.cutOff()
        let before = thread.replaceCurrent(with: nil)
        defer { thread.pointee.current = before }
        while incarnation.pointee.isAwaiting {
            let job = turn.withLock { turn in
                turn.isTaken = !turn.waiting.isEmpty
                return turn.waiting.popFirst()
            }
            guard let job else { return }
            thread.restoreDelivery()  // see `runsAbandonedTask`
            thread.enter(incarnation)
            job.run(on: thread)
            thread.cutOff()
        }
        guard let cell = cell.take() else { preconditionFailure("abandoned code has ended twice") }
        if hasTask { HandlerTask.abandonedCount.subtract(1, ordering: .relaxed) }
        if incarnation.pointee.hasBehavior {
            thread.withAskFailure(.stopped(.killed)) {
                cell.header.pointee.runtime.endBehavior(RunnableCell(incarnation), .killed)
            }
        }
        withExtendedLifetime((self, cell)) { cell.memory.free(incarnation, thread) }
    }
}
