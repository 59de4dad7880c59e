internal import Synchronization

/// Runs the jobs of an incarnation's asynchronous handlers as system mail of the actor.
///
/// If a handler calls an idle Swift actor, Swift also enqueues that actor's own job here. It runs all tasks that wait
/// for the Swift actor, and may follow one of them for any time. So that job is passed on to the scheduler.
final class HandlerExecutor: TaskExecutor, @unchecked Sendable {
    // SAFETY: `header` is only posted to, which any thread may do. The handler's task keeps it alive. The variables
    // for the first job change only on the thread that makes the task, before any other job exists.
    // Only the jobs use `cause`, and they run one at a time.
    let header: CellPointer
    /// Its task runs the hook `stopping`.
    let isStopping: Bool
    /// The number of the incarnation whose task it runs. Set before that task begins.
    @exclusivity(unchecked) fileprivate(set) var incarnation: UInt32 = 0
    /// The address of the handler's task while that task runs, or else 0. Relaxed: the task stores it before it causes
    /// any other job, and another task finds no match with either value.
    private let handlerAddress = Atomic<UInt>(0)
    /// Takes the jobs once the actor has continued without the handler.
    private var abandoned: AbandonedCode?
    /// Releasing and acquiring: set once, after `abandoned`. An `AtomicLazyReference` looks up metadata for each load.
    private let isAbandoned = Atomic(false)
    @exclusivity(unchecked) private var keepsFirstJob: Bool
    private var firstJob: UnownedJob?
    /// `ReplyWatch.cause` while the handler is suspended.
    @exclusivity(unchecked) fileprivate var cause: KeyedAsk?

    /// - Parameter hook: the first job of a hook is not posted, but waits for `runFirstJob`.
    init(_ header: CellPointer, hook: Hook? = nil) {
        self.header = header
        isStopping = hook == .stopping
        keepsFirstJob = hook != nil
    }

    var abandonedCode: AbandonedCode? { isAbandoned.load(ordering: .acquiring) ? abandoned : nil }

    /// Call this at most once.
    func abandon(to code: AbandonedCode) {
        abandoned = code
        isAbandoned.store(true, ordering: .releasing)
    }

    func isHandler(_ task: UnsafeCurrentTask) -> Bool { task.address == handlerAddress.load(ordering: .relaxed) }

    fileprivate func setHandler(_ task: UnsafeCurrentTask?) {
        handlerAddress.store(task?.address ?? 0, ordering: .relaxed)
    }

    /// Only the job of a task has an id, and only `description` shows it. The handler's own jobs are spared that cost.
    private func lacksTask(_ job: UnownedJob) -> Bool {
        let handler = handlerAddress.load(ordering: .relaxed)
        // SAFETY: a job is one pointer, which is only compared.
        return handler != 0 && handler != unsafeBitCast(job, to: UInt.self) && job.description.hasSuffix("nil)")
    }

    /// Runs a job that has no task beside the actor. Where it runs decides only how soon.
    private func passOn(_ job: UnownedJob) {
        let scheduler = header.pointee.cell.system.scheduler
        // A task that switches to a Swift actor is already suspended here. `Task.yield` makes its job while the task
        // runs, and must not wait for the host's threads.
        if HandlerTask.current?.executor === self { return scheduler.schedule(RunnableJob(job, on: scheduler)) }
        scheduler.scheduleSwiftActor(job, mayBlock: header.pointee.runsOnOwnThread)
    }

    func runFirstJob() {
        guard let job = firstJob.take() else { preconditionFailure("a new task has not enqueued its first job") }
        job.runSynchronously(on: asUnownedTaskExecutor())
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = HandlerJob(job: UnownedJob(job), executor: self)
        if keepsFirstJob {
            keepsFirstJob = false
            firstJob = job.job
        } else if lacksTask(job.job) {
            passOn(job.job)
        } else if let abandoned = abandonedCode {
            abandoned.enqueue(job)
        } else {
            // The job may end both the task and the actor before `push` returns.
            withExtendedLifetime(header.pointee.cell) { header.push(.job(job)) }
        }
    }
}

extension UnsafeCurrentTask {
    /// SAFETY: the value holds only the reference to the task, and the address is only compared.
    fileprivate var address: UInt { unsafeBitCast(self, to: UInt.self) }
}

/// A job of a handler's task: its code from one suspension to the next.
struct HandlerJob {
    fileprivate let job: UnownedJob
    fileprivate let executor: HandlerExecutor

    /// The caller has the actor's scheduling right.
    func run(for cell: ActorCell) {
        if let abandoned = executor.abandonedCode { return abandoned.enqueue(self) }
        let incarnation = cell.incarnation
        cell.expectEndOfHook()
        run(in: incarnation)
        incarnation.call { $0.failDroppedAsks() }
    }

    func run(in incarnation: IncarnationPointer) {
        let thread = ThreadState.current
        thread.withAskFailure(nil) {
            thread.pointee.current = incarnation
            thread.pointee.batch.jobStart = 0
            incarnation.enterHook(thread)
            thread.enterCode()
            // This may be the hook of an actor that another handler is spawning.
            let outer = thread.pointee.replies.cause
            thread.pointee.replies.cause = executor.cause.take()
            job.runSynchronously(on: executor.asUnownedTaskExecutor())
            executor.cause = thread.pointee.replies.cause
            thread.pointee.replies.cause = outer
            thread.leaveCode()
            thread.leave()
            thread.pointee.current = nil
        }
    }
}

extension UnsafeMutablePointer where Pointee == Incarnation {
    /// Starts a handler's task. The caller holds the scheduling right, and `attend` passes it to the task's first job.
    @usableFromInline
    func beginHandler(_ body: sending @escaping () async -> Void) {
        let cell = pointee.cell
        cell.beginTask(on: cell.require().handlerExecutor ?? HandlerExecutor(pointee.header), body)
    }

    /// Called by the last job of the handler's task, outside of the actor's code.
    @usableFromInline
    func endHandler() {
        pointee.isAwaiting = false
        call { $0.relations?.handler = nil }
    }
}

extension ActorCell {
    /// Starts the task of a handler or hook. Messages wait until it calls `endHandler`.
    func beginTask(on executor: HandlerExecutor, _ body: sending @escaping () async -> Void) {
        incarnation.pointee.isAwaiting = true
        incarnation.pointee.awaitCount &+= 1
        let relations = require()
        relations.handlerExecutor = executor
        executor.incarnation = life.incarnation
        let keeper = lane?.keeper
        // The task retains the actor, because the parent may release the actor first. The task is detached, so that it
        // inherits nothing from a task that has lent this thread.
        relations.handler = Task.detached(executorPreference: executor) {
            withUnsafeCurrentTask { executor.setHandler($0) }
            if let keeper { await keeper.runTask(of: self, body) } else { await body() }
            executor.setHandler(nil)
            withExtendedLifetime((self, executor)) {}
        }
    }
}
