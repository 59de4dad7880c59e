internal import Synchronization

/// When the batches on one thread end.
@usableFromInline
struct BatchTiming {
    /// How many messages an actor receives before it first checks the duration of its batch.
    @usableFromInline var messagesToFirstCheck = BatchLimit.firstClockCheck
    /// Whether a batch ends at its first such check. Set during a simulation and during a loan.
    @usableFromInline var yieldsAtCheck = false
    /// When the current asynchronous handler first took a message since it began or resumed. 0 before that.
    @usableFromInline var jobStart: UInt64 = 0
    fileprivate var breather = Breather()
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Whether a batch must end even though its time is not up. Called whenever the clock is checked.
    @usableFromInline @inline(never)
    func mustYield(since start: UInt64, at now: UInt64) -> Bool {
        if pointee.batch.yieldsAtCheck || pointee.worker?.hasWokenMany == true { return true }
        return now &- start > Breather.interval && breathe(at: now)
    }

    /// Called during a long batch. Returns true if the batch must end, because work from other threads waits.
    private func breathe(at now: UInt64) -> Bool {
        pointee.worker?.pointee.withScheduler { scheduler in
            // Relaxed: a hint.
            guard scheduler.awake.load(ordering: .relaxed) >= ActorSystem.processorCount else { return false }
            var breather = pointee.batch.breather
            if breather.isDue(at: now) {
                Pause.offerProcessor()
                breather.record(returnAt: MonotonicClock.now)
            }
            pointee.batch.breather = breather
            return scheduler.hasSharedWork
        } ?? false
    }
}
