internal import ConclavePlatform
internal import Synchronization

/// A point in the run of an asynchronous handler, which tells whether the handler still has a reply token.
///
/// Swift does not show who holds a reference. But it shows the ways to pass one on: between two equal points, the
/// handler has not awaited, sent anything, spawned an actor, or started or resumed a task. Only a store to shared
/// memory, as `DispatchQueue.async` makes, goes unseen.
struct HandlerProgress {
    private let executor: HandlerExecutor?
    /// The jobs of the handler and its children so far. While this stays the same, so does the thread.
    private let jobs: UInt
    private let handOffs = Self.handOffsOfThread

    /// The caller has the scheduling right of `cell`.
    init(of cell: ActorCell) {
        executor = cell.relations?.handlerExecutor
        // Relaxed: a job is counted before it runs, and before the call that creates a child task returns.
        jobs = executor?.jobs.load(ordering: .relaxed) ?? 0
    }

    func isSame(as other: HandlerProgress) -> Bool {
        executor === other.executor && jobs == other.jobs && handOffs == other.handOffs
    }

    /// Whether the calling thread, which made this point, has passed nothing on since.
    var isLastHandOff: Bool { handOffs == Self.handOffsOfThread }

    private static var handOffsOfThread: UInt { ThreadState.current.pointee.handOffs &+ conclave_global_jobs() }

    /// Starts to count the jobs that threads give to Swift's global executor. A simulation forbids those jobs.
    static func watchTasks(of cell: ActorCell) {
        if !cell.isSimulated { conclave_count_global_jobs() }
    }

    /// Whether those jobs are counted. The program may have replaced the hook that counts them, or the executor.
    static func seesTasks(of cell: ActorCell) -> Bool {
        if cell.isSimulated { return true }
        let before = conclave_global_jobs()
        Task.detached {}
        return conclave_global_jobs() != before
    }
}

extension ActorCell {
    fileprivate var isSimulated: Bool { owningSystem._withUnsafeGuaranteedRef { $0.onOutsider != nil } }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Notes that the running code may have passed a value to another actor or task.
    @inlinable @inline(__always)
    func noteHandOff() { pointee.handOffs = pointee.handOffs &+ 1 }
}
