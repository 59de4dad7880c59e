/// Runs actors that have work, and the jobs of tasks that prefer this executor: on threads in production, and in one
/// seeded loop in a simulation.
package protocol Scheduler: TaskExecutor {
    /// Takes over the right to run `actor`. Called from threads other than the scheduler's own workers.
    func schedule(_ actor: RunnableCell)
    /// Like `schedule(_:)`, for an actor whose handlers may block. It must not delay other actors.
    func scheduleOnOwnThread(_ actor: RunnableCell)
    /// Runs a job of a task soon. May be called from any thread, and after `shutdown` too: a task is never lost.
    func schedule(_ job: RunnableJob)
    /// Runs the job of a Swift actor that a handler has called. It must not wait for the code that is calling.
    func schedule(_ call: SwiftActorJob)
    /// Runs code that has no actor's scheduling right, soon. If it may block, it must not delay actors.
    func schedule(mayBlock: Bool, _ code: @escaping @Sendable () -> Void)
    /// Called when an actor that may be queued already has been expedited: see `ActorCell.expedite`.
    func findExpedited()
    /// The addresses of the incarnations that run on workers, for comparison only.
    func runningCells() -> [UInt]
    /// Checks at `deadline` for code that has overrun its `CodeDeadline`.
    func expectEnd(by deadline: UInt64)
    /// In a simulation, called on a non-simulated thread before its message is delivered.
    var onOutsider: (@Sendable () -> Void)? { get }
    /// Whether an actor may also run on the thread of a task that asks it. False with trap isolation, because a trap
    /// would lose the task along with its thread.
    var allowsTaskThreads: Bool { get }
    /// Called on a task's thread before an actor borrows it.
    func watchLoan()
    /// Waits for all threads except those that overdue code or tasks keep. Called when no actor is left.
    func shutdown() async
}

extension Scheduler {
    /// Does nothing: if time does not pass while code runs, no code is overdue.
    package func expectEnd(by deadline: UInt64) {}

    /// Does nothing: if time does not pass while code runs, waiting in a queue takes no time.
    package func findExpedited() {}

    package func schedule(mayBlock: Bool, _ code: @escaping @Sendable () -> Void) { scheduleAsTask(code) }

    package func schedule(_ call: SwiftActorJob) { schedule(call.job) }

    func scheduleAsTask(_ code: @escaping @Sendable () -> Void) { Task.detached(executorPreference: self) { code() } }

    package var onOutsider: (@Sendable () -> Void)? { nil }
    package var allowsTaskThreads: Bool { false }
    package func watchLoan() {}

    package func runningCells() -> [UInt] { [] }

    package func enqueue(_ job: consuming ExecutorJob) {
        // SAFETY: released below. Swift does not retain an executor for this call, and the job may end the system
        // before `schedule` returns. `withExtendedLifetime` would rely on the caller's reference.
        let retained = Unmanaged.passRetained(self)
        schedule(RunnableJob(UnownedJob(job), on: self))
        retained.release()
    }
}

/// The job of a Swift actor that was idle until the handler of `caller` called it.
///
/// The job of `Task.yield()` is no task either, and so takes the same way.
package struct SwiftActorJob: Sendable {
    let job: RunnableJob
    let caller: ActorCell
    let executor: HandlerExecutor

    /// The job may end the task, the actor and the system before the scheduler returns.
    func schedule() { withExtendedLifetime(caller) { $0.system.scheduler.schedule(self) } }

    func run(on thread: ThreadPointer) {
        thread.pointee.job.callingExecutor = .passUnretained(executor)
        thread.enterJob()
        job.run()
        thread.leave()
        thread.pointee.job.callingExecutor = nil
        withExtendedLifetime(self) {}
    }
}

/// A job of a task: its code from one suspension to the next. Or a job of a Swift actor, which runs its callers.
package struct RunnableJob: @unchecked Sendable {
    // SAFETY: constant. A job is run once, by the thread that took it out of a queue.
    package let job: UnownedJob
    private let executor: UnownedTaskExecutor
    /// The `ReplyWatch.cause` of the handler that has called the Swift actor.
    private let cause: KeyedAsk?

    init(_ job: UnownedJob, on executor: some TaskExecutor, cause: KeyedAsk? = nil) {
        self.job = job
        self.executor = executor.asUnownedTaskExecutor()
        self.cause = cause
    }

    package func run() {
        guard let cause else { return job.runSynchronously(on: executor) }
        let thread = ThreadState.current
        let outer = thread.pointee.replies.cause
        thread.pointee.replies.cause = cause
        job.runSynchronously(on: executor)
        thread.pointee.replies.cause = outer
    }
}
