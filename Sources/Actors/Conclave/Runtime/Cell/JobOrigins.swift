internal import Synchronization

/// What the calls of `HandlerExecutor.enqueue` show about its opaque jobs.
///
/// A task is its own job, and is no longer current while it switches executors. If Swift's runtime behaves otherwise,
/// no job is known to be a Swift actor's, and so each job waits for the one before it.
struct JobOrigins: ~Copyable {
    // Relaxed: each value is stored before the job that it concerns is posted.

    /// The address of the handler's task, or 0 before its first job.
    fileprivate let handler = Atomic<UInt>(0)
    /// Whether the current handler has enqueued a job other than its own, as it does to start a child task.
    let mayHaveChildTasks = Atomic(false)
    /// Whether a task has ever left a job for another executor, and caused a job here. Only then are jobs watched.
    fileprivate let callsSwiftActors = Atomic(false)

    /// Called before a new task exists.
    func reset() {
        handler.store(0, ordering: .relaxed)
        mayHaveChildTasks.store(false, ordering: .relaxed)
    }

    /// Called by the handler's task.
    func noteHandler(_ task: UnsafeCurrentTask) {
        // SAFETY: the value holds only the reference to the task, and the address is only compared.
        handler.store(unsafeBitCast(task, to: UInt.self), ordering: .relaxed)
    }
}

/// Whose job a thread runs.
enum JobKind: UInt8, AtomicRepresentable {
    /// Possibly a child task's.
    case unknown
    case handler
    /// Swift enqueues the handler's tasks again when they leave the Swift actor, so the job runs them only inside it.
    case swiftActor
    /// A child task's call of a Swift actor, or its return. They look alike, so this affects only the order of jobs.
    case childCall
}

extension HandlerExecutor {
    /// Returns the kind of a job that is being enqueued. `noteStart` recognizes the handler's own job.
    func noteOrigin(of job: HandlerJob) -> JobKind {
        let handler = origins.handler.load(ordering: .relaxed)
        if handler == 0 { return .unknown }
        let isHandler = job.address == handler
        if !isHandler, HandlerTask.current?.executor === self {
            origins.mayHaveChildTasks.store(true, ordering: .relaxed)
            return .unknown
        }
        let thread = ThreadState.current
        guard thread.runsJob(of: self), withUnsafeCurrentTask(body: { $0 == nil }) else { return .unknown }
        // A task has switched executors. It may be an immediate task, below which the job's own task still runs.
        let running = thread.pointee.job.kind.load(ordering: .relaxed)
        // The handler has run in this job, which the job of a child task cannot do.
        if isHandler, running != .handler { thread.pointee.job.kind.store(.swiftActor, ordering: .relaxed) }
        if !origins.callsSwiftActors.load(ordering: .relaxed) {
            origins.callsSwiftActors.store(true, ordering: .relaxed)
            if running != .handler { watchJob(on: thread) }
        }
        if isHandler { return .unknown }
        // A task on this executor has no reason to switch to it, so the new job is not that task's.
        return switch running {
        case .handler: .swiftActor
        case .unknown: .childCall
        case .swiftActor, .childCall: .unknown
        }
    }

    /// Called by the thread that is about to run `job`.
    func noteStart(of job: HandlerJob, on thread: ThreadPointer) {
        let handler = origins.handler.load(ordering: .relaxed)
        if handler == 0 || job.address == handler { return thread.pointee.job.kind.store(.handler, ordering: .relaxed) }
        thread.pointee.job.kind.store(job.kind, ordering: .relaxed)
        if origins.callsSwiftActors.load(ordering: .relaxed) { watchJob(on: thread) }
    }

    private func watchJob(on thread: ThreadPointer) {
        if abandonedCode == nil { header.pointee.cell.realScheduler { $0.watchJob(on: thread) } }
    }
}

extension HandlerJob {
    /// SAFETY: a job is one pointer, which is only compared.
    fileprivate var address: UInt { unsafeBitCast(job, to: UInt.self) }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Whether the executor's other jobs may run beside the job of this held thread.
    var mayJobBePassed: Bool {
        pointee.job.kind.load(ordering: .relaxed) == .swiftActor
            && pointee.job.executor?.takeUnretainedValue().origins.mayHaveChildTasks.load(ordering: .relaxed) == false
    }

    /// Called between two handlers, in their task's turn. Child tasks end before their handler returns.
    @usableFromInline
    func forgetChildTasks() {
        pointee.job.executor?._withUnsafeGuaranteedRef { $0.origins.mayHaveChildTasks.store(false, ordering: .relaxed) }
    }
}
