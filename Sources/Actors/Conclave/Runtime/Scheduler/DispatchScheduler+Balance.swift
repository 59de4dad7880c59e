// Only a worker without work steals. A worker with one busy actor would therefore keep it for good, and give it many
// times the turns of actors that share a worker.

internal import Synchronization

/// What one worker remembers of its last comparison.
struct Balancing {
    /// Nothing is compared before this time.
    fileprivate var due: UInt64
    /// The batch that each worker was in, and when this worker first saw that.
    fileprivate var batches: [(number: UInt32, since: UInt64)] = []

    init(due: UInt64) { self.due = due }
}

extension DispatchScheduler {
    /// The minimum time between two comparisons by one worker, in nanoseconds. Each reads a cache line of all workers.
    private static var balanceInterval: UInt64 { 1_000_000 }
    /// Nanoseconds. Longer than the kernel usually pauses a worker for other processes.
    private static var stuckTime: UInt64 { 50_000_000 }

    /// Evens out this worker's run queue and the longest one. Called by the worker's own thread between two batches.
    ///
    /// The worker takes half of the difference: with 10 actors against 50, it takes 20. It calls this after a batch
    /// that leaves messages, and once in `sharedQueueInterval` batches.
    ///
    /// - Returns: the oldest item of a worker that has stayed in one batch for `stuckTime`. The caller runs it next.
    @inline(never)
    func balance(_ worker: WorkerPointer, _ last: inout Balancing) -> WorkItem? {
        // Relaxed: a hint.
        guard awake.load(ordering: .relaxed) > 1 else { return nil }
        let now = MonotonicClock.now
        guard now >= last.due else { return nil }
        last.due = now + Self.balanceInterval
        // Acquiring: all workers below this number are initialised.
        let all = UnsafeBufferPointer(start: workers, count: slotCount.load(ordering: .acquiring))
        let overdue = takeOverdue(from: all, for: worker, &last, at: now)
        takeShare(from: all, for: worker)
        return overdue
    }

    private func takeOverdue(
        from all: UnsafeBufferPointer<WorkerPointer>,
        for worker: WorkerPointer,
        _ last: inout Balancing,
        at now: UInt64
    ) -> WorkItem? {
        while last.batches.count < all.count { last.batches.append((0, now)) }
        var overdue: WorkItem?
        for (index, other) in all.enumerated() where other != worker {
            // Relaxed: a hint.
            let batch = other.pointee.batches.load(ordering: .relaxed)
            if last.batches[index].number != batch { last.batches[index] = (batch, now) }
            let isStuck = now - last.batches[index].since >= Self.stuckTime
            if isStuck, overdue == nil { overdue = other.pointee.runQueue.pop() }
        }
        return overdue
    }

    private func takeShare(from all: UnsafeBufferPointer<WorkerPointer>, for worker: WorkerPointer) {
        guard let longest = all.max(by: { $0.pointee.runQueue.length < $1.pointee.runQueue.length }) else { return }
        let share = (longest.pointee.runQueue.length - worker.pointee.runQueue.length) / 2
        guard share > 0 else { return }
        for _ in 0..<share {
            guard let item = longest.pointee.runQueue.pop() else { break }
            worker.push(item)
        }
        // A worker that parked meanwhile may have missed an item that was between the two queues.
        notifyOfWork()
    }
}
