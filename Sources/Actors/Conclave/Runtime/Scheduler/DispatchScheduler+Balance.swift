// Only a worker without work steals. A worker with one busy actor would therefore keep it for good, and give it many
// times the turns of actors that share a worker.

internal import Synchronization

extension DispatchScheduler {
    /// The minimum time between two comparisons by one worker, in nanoseconds. Each reads a cache line of all workers.
    private static var balanceInterval: UInt64 { 1_000_000 }

    /// Evens out this worker's run queue and the longest one. Called by the worker's own thread between two batches.
    ///
    /// The worker takes half of the difference: with 10 actors against 50, it takes 20. It calls this after a batch
    /// that leaves messages, and once in `sharedQueueInterval` batches.
    ///
    /// - Parameter due: nothing happens before this time, which the call advances.
    @inline(never)
    func balance(_ worker: WorkerPointer, due: inout UInt64) {
        // Relaxed: a hint.
        guard awake.load(ordering: .relaxed) > 1 else { return }
        let now = MonotonicClock.now
        guard now >= due else { return }
        due = now + Self.balanceInterval
        // Acquiring: all workers below this number are initialised.
        let all = UnsafeBufferPointer(start: workers, count: slotCount.load(ordering: .acquiring))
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
