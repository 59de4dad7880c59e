/// A job of a handler's task, or of one of its child tasks.
struct HandlerJob {
    let job: UnownedJob
    let executor: HandlerExecutor

    /// The caller has the actor's scheduling right. It has lost that right if the incarnation is abandoned afterwards.
    func run(for cell: ActorCell) {
        if let abandoned = executor.abandonedCode { return abandoned.enqueue(self) }
        let incarnation = executor.incarnation
        let thread = ThreadState.current
        let lock = cell.handlerLock
        thread.enter(incarnation)  // first, so that the check finds this thread
        cell.expectEndOfHook()
        lock.release(thread)
        run(on: thread)
        if incarnation.pointee.isAbandoned { return }
        if incarnation.pointee.isAwaiting { lock.acquire(thread) }
        cell.failDroppedAsks()
    }

    /// The caller has the turn, and has entered the incarnation, which this leaves.
    func run(on thread: ThreadPointer) {
        thread.withAskFailure(nil) {
            // Abandoned code may continue inside the job of an actor that was spawning it.
            let outer = (executor: thread.pointee.job.executor, turn: thread.pointee.job.turn)
            let outerCause = thread.pointee.replies.cause
            thread.pointee.job.executor = .passUnretained(executor)
            thread.pointee.job.turn = executor.incarnation
            thread.pointee.replies.cause = executor.cause
            thread.pointee.batch.jobStart = 0
            thread.enterCode()
            job.runSynchronously(on: executor.asUnownedTaskExecutor())
            thread.leaveCode()
            thread.leave()
            thread.pointee.deferredJob.schedule()
            executor.cause = thread.pointee.replies.cause
            thread.pointee.replies.cause = outerCause
            thread.pointee.job.executor = outer.executor
            thread.pointee.job.turn = outer.turn
        }
    }
}

/// The `HandlerJob` that a thread runs. Another thread may use it while it holds that thread, or after a trap.
@usableFromInline
struct RunningJob: ~Copyable {
    /// Not retained: the job's frame owns it.
    var executor: Unmanaged<HandlerExecutor>?
    /// The incarnation for which the job has the scheduling right, or the turn of its `AbandonedCode`.
    @usableFromInline var turn: IncarnationPointer?
    /// Set instead of `executor` during a `SwiftActorJob`, which retains it.
    var callingExecutor: Unmanaged<HandlerExecutor>?
    /// The executor of the task that has trapped on this thread, also outside of such a job. The task retains it.
    var trappedExecutor: Unmanaged<HandlerExecutor>?
    /// How many `HandlerLock`s the thread holds.
    var lockCount = 0
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// The executor to which Swift gave the running job, which may be a Swift actor's.
    var jobExecutor: HandlerExecutor? { (pointee.job.executor ?? pointee.job.callingExecutor)?.takeUnretainedValue() }

    func runsJob(of executor: HandlerExecutor) -> Bool {
        pointee.job.executor?.toOpaque() == Unmanaged.passUnretained(executor).toOpaque()
    }

    /// Whether this thread runs a `HandlerJob`, and no actor's start inside it.
    var runsOnlyJob: Bool { pointee.job.executor != nil && pointee.current == nil && pointee.spawns.innermost == nil }

    /// Whether the task of `incarnation` may use the mailbox here, or end.
    @inlinable
    func hasTurn(of incarnation: IncarnationPointer) -> Bool {
        // The first job of a hook runs as a part of the synchronous hook.
        pointee.job.turn == incarnation || pointee.current == incarnation
    }
}
