internal import Synchronization

/// A job that Swift has given to a `HandlerExecutor`.
struct HandlerJob {
    let job: UnownedJob
    let executor: HandlerExecutor
    var kind = JobKind.unknown

    /// The caller has the actor's scheduling right. Returns false if another thread has taken it over: the caller must
    /// then touch neither the actor nor the incarnation.
    func run(for cell: ActorCell) -> Bool {
        if let abandoned = executor.abandonedCode {
            abandoned.enqueue(self)
            return true
        }
        let incarnation = executor.incarnation
        let thread = ThreadState.current
        let lock = cell.handlerLock
        cell.expectEndOfHook()
        lock.release(thread)
        guard run(on: thread) else { return false }
        if incarnation.pointee.isAbandoned { return true }
        if incarnation.pointee.isAwaiting { lock.acquire(thread) }
        cell.failDroppedAsks()
        // A call has another kind, so at most one job moves ahead.
        guard kind == .unknown, executor.origins.mayHaveChildTasks.load(ordering: .relaxed) else { return true }
        return cell.takeChildCall()?.run(for: cell) ?? true
    }

    /// The caller has the turn. Returns false if it has lost it.
    func run(on thread: ThreadPointer) -> Bool {
        if executor.keepAtGate(self) { return true }
        return thread.withAskFailure(nil) {
            // Abandoned code may continue inside the job of an actor that was spawning it.
            let outer = (executor: thread.pointee.job.executor, turn: thread.pointee.job.turn)
            let outerKind = thread.pointee.job.kind.load(ordering: .relaxed)
            let outerCause = thread.pointee.replies.cause
            thread.pointee.job.executor = .passUnretained(executor)
            thread.pointee.job.turn = executor.incarnation
            thread.pointee.replies.cause = executor.cause
            thread.pointee.batch.jobStart = 0
            thread.enter(executor.incarnation)
            executor.noteStart(of: self, on: thread)
            thread.enterCode()
            job.runSynchronously(on: executor.asUnownedTaskExecutor())
            thread.leaveCode()
            thread.leave()
            thread.pointee.job.number.store(0, ordering: .relaxed)
            let keepsTurn = thread.pointee.job.turn != nil
            if keepsTurn { executor.cause = thread.pointee.replies.cause }
            thread.pointee.replies.cause = outerCause
            thread.pointee.job.executor = outer.executor
            thread.pointee.job.turn = outer.turn
            thread.pointee.job.kind.store(outerKind, ordering: .relaxed)
            if !keepsTurn { executor.openGate(behind: thread) }
            return keepsTurn
        }
    }
}

extension ActorCell {
    /// Takes a child task's call of a Swift actor from the system lane, if it is the newest mail and other mail waits.
    ///
    /// All callers of that Swift actor wait for this job, so it should not wait for a slow or hung sibling.
    fileprivate func takeChildCall() -> HandlerJob? {
        let mail = header.takeNewestMail { mail, isAlone in
            mail.handlerJob?.kind == .childCall && (!isAlone || relations?.unreadMail.isEmpty == false)
        }
        return mail?.handlerJob
    }
}

extension SystemMail {
    var handlerJob: HandlerJob? { if case .job(let job) = self { job } else { nil } }
}

/// The `HandlerJob` that a thread runs. Another thread may use it while it holds that thread, or after a trap.
@usableFromInline
struct RunningJob: ~Copyable {
    /// Not retained: the job's frame owns it.
    var executor: Unmanaged<HandlerExecutor>?
    /// The incarnation for which the job has the scheduling right, or the turn of its `AbandonedCode`. Nil once
    /// another thread has taken that over. Read it only outside of the actor's code.
    @usableFromInline var turn: IncarnationPointer?
    /// How many of the thread's jobs have been watched.
    var count: UInt = 0
    /// `count` during a watched job, or else 0: see `watchJob`. Other threads only check whether it changes.
    let number = Atomic<UInt>(0)
    /// Relaxed: during a job it changes only to `swiftActor`, and a stale value only delays a takeover.
    let kind = Atomic(JobKind.unknown)
    /// The executor of the task that has trapped on this thread, also outside of such a job. The task retains it.
    var trappedExecutor: Unmanaged<HandlerExecutor>?
    /// How many `HandlerLock`s the thread holds.
    var lockCount = 0
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    func runsJob(of executor: HandlerExecutor) -> Bool {
        pointee.job.executor?.toOpaque() == Unmanaged.passUnretained(executor).toOpaque()
    }

    /// Whether this thread runs a `HandlerJob`, and no actor's start inside it.
    var runsOnlyJob: Bool { pointee.job.executor != nil && pointee.current == nil && pointee.spawns.innermost == nil }

    /// Whether the task of `incarnation` may use the mailbox here, or end. Call this outside of the actor's code.
    @inlinable
    func hasTurn(of incarnation: IncarnationPointer) -> Bool {
        // The first job of a hook runs as a part of the synchronous hook.
        pointee.job.turn == incarnation || pointee.current == incarnation
    }
}
