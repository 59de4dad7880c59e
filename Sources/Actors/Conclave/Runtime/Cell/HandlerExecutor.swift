internal import Synchronization

/// Runs the jobs of an incarnation's asynchronous handlers as system mail of the actor.
final class HandlerExecutor: TaskExecutor, @unchecked Sendable {
    // SAFETY: `header` is only posted to, which any thread may do. The handler's task keeps it alive. The variables
    // for the first job change only on the thread that makes the task, before any other job exists.
    // Only the jobs use `cause`, and they run one at a time.
    private let header: CellPointer
    /// Takes the jobs once the actor has continued without the handler.
    private var abandoned: AbandonedCode?
    /// Releasing and acquiring: set once, after `abandoned`. An `AtomicLazyReference` looks up metadata for each load.
    private let isAbandoned = Atomic(false)
    @exclusivity(unchecked) private var keepsFirstJob: Bool
    private var firstJob: UnownedJob?
    /// `ReplyWatch.cause` while the handler is suspended.
    @exclusivity(unchecked) fileprivate var cause: KeyedAsk?

    /// - Parameter keepsFirstJob: the first job is not posted, but waits for `runFirstJob`.
    init(_ header: CellPointer, keepsFirstJob: Bool = false) {
        self.header = header
        self.keepsFirstJob = keepsFirstJob
    }

    var abandonedCode: AbandonedCode? { isAbandoned.load(ordering: .acquiring) ? abandoned : nil }

    /// Call this at most once.
    func abandon(to code: AbandonedCode) {
        abandoned = code
        isAbandoned.store(true, ordering: .releasing)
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
        } else if let abandoned = abandonedCode {
            abandoned.enqueue(job)
        } else {
            // The job may end both the task and the actor before `push` returns.
            withExtendedLifetime(header.pointee.cell) { header.push(.job(job)) }
        }
    }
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
        let keeper = lane?.keeper
        // The task retains the actor, because the parent may release the actor first. The task is detached, so that it
        // inherits nothing from a task that has lent this thread.
        relations.handler = Task.detached(executorPreference: executor) {
            if let keeper { await keeper.runTask(of: self, body) } else { await body() }
            withExtendedLifetime((self, executor)) {}
        }
    }
}
