// The last awake worker looks for work for a moment before it parks.

internal import ConclavePlatform
internal import Synchronization

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Darwin)
    internal import Darwin
#endif

extension DispatchScheduler {
    /// Nanoseconds. Long enough for a sleeping thread to wake up and send its next request.
    private static var spinLimit: UInt64 { 50_000 }
    /// How often the worker checks the shared queue before it offers its processor to other threads.
    private static var checksPerYield: Int { 64 }

    /// Returns true if there may be work. The worker counts as searching, so new work wakes no thread meanwhile.
    func spin(_ worker: WorkerPointer, _ backoff: inout SpinBackoff) -> Bool {
        guard isOnlyOneAwake, ActorSystem.processorCount > 1, backoff.allowsSpin() else { return false }
        let end = MonotonicClock.now + Self.spinLimit
        while true {
            let hasFound = watchQueues(worker)
            // Work that is found late is a failure too: this thread has lost its processor, and a sleeping thread would
            // have got it back sooner.
            let isLate = MonotonicClock.now > end
            if hasFound || isLate {
                backoff.note(hasPaid: !isLate)
                return hasFound
            }
            guard isOnlyOneAwake else { return false }
            sched_yield()
        }
    }

    /// Relaxed: a hint. `park` makes the check that loses no work.
    private var isOnlyOneAwake: Bool { awake.load(ordering: .relaxed) == 1 }

    private func watchQueues(_ worker: WorkerPointer) -> Bool {
        // Relaxed: hints, and only this thread fills its next-slot.
        if hasPoller.load(ordering: .relaxed) {
            lookForEvents(worker)
            if worker.pointee.nextSlot.load(ordering: .relaxed) != 0 || !worker.pointee.runQueue.isEmpty { return true }
        }
        for _ in 0..<Self.checksPerYield {
            if hasSharedWork { return true }
            conclave_cpu_relax()
        }
        return false
    }
}
