internal import Dispatch
internal import Synchronization

/// A job that is no task, and that a handler's task has enqueued without being suspended. It waits for the suspension.
///
/// `Task.yield()` enqueues such a job, which resumes the task. If another thread ran it first, the task would keep its
/// turn, or the thread that calls `spawn`. But the job may also be a Swift actor's, and the task may never be
/// suspended. So a check schedules the job after at most two periods.
struct DeferredJob: ~Copyable {
    /// The bits of a `WorkItem`, or 0. Sequentially consistent, like `isCheckDue`: either a check sees the job, or its
    /// thread plans another check.
    private let bits = Atomic<UInt>(0)
    /// Whether a check has seen this job. Relaxed: `bits` publishes it.
    private let isSeen = Atomic(false)

    private static let isCheckDue = Atomic(false)
    private static var period: DispatchTimeInterval { .milliseconds(2) }

    /// Called by the thread that owns this value.
    func keep(_ job: SwiftActorJob) {
        schedule()
        Self.planCheck()  // early too, because it may cost this thread its processor
        isSeen.store(false, ordering: .relaxed)
        bits.store(WorkItem(job).bits, ordering: .sequentiallyConsistent)
        Self.planCheck()
    }

    /// Called by the thread that owns this value. Relaxed: no other thread stores a job.
    @inline(__always)
    func schedule() { if bits.load(ordering: .relaxed) != 0 { take().takeSwiftActorJob()?.schedule() } }

    private func take() -> WorkItem { WorkItem(bits: bits.exchange(0, ordering: .sequentiallyConsistent)) }

    private static func planCheck() {
        if isCheckDue.load(ordering: .sequentiallyConsistent) { return }
        if isCheckDue.exchange(true, ordering: .sequentiallyConsistent) { return }
        DispatchScheduler.watchQueue.asyncAfter(deadline: .now() + period) { check() }
    }

    private static func check() {
        isCheckDue.store(false, ordering: .sequentiallyConsistent)
        var overdue: [WorkItem] = []
        ThreadState.forEach { if let item = $0.pointee.deferredJob.takeIfSeen() { overdue.append(item) } }
        for item in overdue { item.takeSwiftActorJob()?.schedule() }
    }

    private func takeIfSeen() -> WorkItem? {
        guard bits.load(ordering: .sequentiallyConsistent) != 0 else { return nil }
        if isSeen.exchange(true, ordering: .relaxed) { return take() }
        Self.planCheck()
        return nil
    }
}
