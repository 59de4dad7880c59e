// An idle worker waits for external events, such as bytes on a socket.

internal import Synchronization

extension DispatchScheduler {
    /// The scheduler's poller and the right to call it.
    ///
    /// The right belongs to one slot at a time. Its thread takes the right when it parks, and waits in the poller
    /// instead of on its semaphore. It keeps the right until it has delivered what it found. A worker that runs actors
    /// does not have the right, except briefly between two batches. So if all awake threads are stuck in handlers, no
    /// thread waits for events. Then `isPollingDue` wakes another worker.
    ///
    /// If the waiting thread returns to Dispatch, Dispatch watches the poller, and its next event sets `isPollingDue`.
    struct Polling {
        var poller: (any ReadinessPoller)?
        /// The slot that has the right. If it is `parked`, its thread waits in the poller or is about to.
        var slot: WorkerSlot?
        /// Whether a slot has released the right since the watchdog's last check.
        var wasUsed = false
        /// Like `wasUsed`, for the standby's last check.
        var wasUsedSinceStandby = false
        /// The standby has the right, so no worker slot has it.
        var isHeldByStandby = false
    }

    var attachedPoller: (any ReadinessPoller)? { lock.withLock { polling.poller } }

    /// Returns the poller in use: `poller`, or the one that another thread attached first. Nil if the system has
    /// stopped.
    func attach(_ poller: any ReadinessPoller) -> (any ReadinessPoller)? {
        lock.lock()
        if polling.poller == nil, !isStopping {
            polling.poller = poller
            hasPoller.store(true, ordering: .relaxed)
            requirePolling()
        }
        let attached = polling.poller
        lock.unlock()
        if isWorkQueued { notifyOfWork() }
        return attached
    }

    /// Called when a worker no longer counts as awake but has not parked. If no worker is left awake, another worker
    /// must wait for events. The caller holds the lock, and then calls `notifyOfWork` if `isWorkQueued`.
    func handOnPolling() {
        // A worker that is awake polls when it parks.
        if awake.load(ordering: .relaxed) == 0 { requirePolling() }
    }

    /// Makes another worker wait for events, unless one does already. The caller holds the lock, and then calls
    /// `notifyOfWork`, or counts as searching.
    func requirePolling() {
        guard polling.poller != nil, polling.slot == nil, !isStopping else { return }
        // Relaxed: `notifyOfWork` has a fence between this store and its check for searching workers, as for queued
        // work.
        isPollingDue.store(true, ordering: .relaxed)
    }

    /// Called by the watchdog, under the lock. Long-running handlers can keep all awake threads from polling.
    func requirePollingIfUnused() {
        if !polling.wasUsed { requirePolling() }
        polling.wasUsed = false
    }

    /// Gives a slot the right to poll, if it is free. The caller holds the lock.
    func claimPolling(_ slot: WorkerSlot) -> (any ReadinessPoller)? {
        guard let poller = polling.poller, polling.slot == nil, !polling.isHeldByStandby, !isStopping else {
            return nil
        }
        polling.slot = slot
        isPollingDue.store(false, ordering: .relaxed)
        return poller
    }

    /// Releases the right to poll. The caller holds the lock, and then calls `notifyOfWork`, or counts as searching.
    func returnPolling() {
        polling.slot = nil
        polling.wasUsed = true
        polling.wasUsedSinceStandby = true
        // Without a watchdog, nothing notices a handler that holds this thread. So another worker waits from now on.
        if watchPeriod == nil { requirePolling() }
    }

    /// Releases the right to poll for a thread that returns to Dispatch. The caller holds the lock, so the handler
    /// cannot find the right still taken.
    func handPollingToDispatch() {
        polling.poller?.notifyOnce { [weak self] in self?.resumePolling() }
        polling.slot = nil
    }

    private func resumePolling() {
        lock.withLock {
            visitors += 1  // a shutdown must also wait for a worker that starts now
            requirePolling()
        }
        // Relaxed: a thread that has cleared the flag has taken the right to poll.
        if isPollingDue.load(ordering: .relaxed) { notifyOfWork() }
        visitorLeft()
    }

    /// Waits for events or work. The slot is `parked` and has the right to poll. The result is that of `park`.
    func waitForEvents(_ slot: WorkerSlot, _ poller: any ReadinessPoller) -> Bool {
        let hasEvents = Linger.allow { milliseconds in
            let end = MonotonicClock.now + UInt64(milliseconds) * 1_000_000
            // An interrupt may be stale: it was meant for the previous polling thread.
            while isParked(slot) {
                if poller.wait(milliseconds: milliseconds) { return true }
                if MonotonicClock.now >= end { break }
            }
            return false
        }
        if !hasEvents, leave(slot) { return false }
        if unpark(slot) {
            searching.add(1, ordering: .sequentiallyConsistent)
        } else if isParked(slot) {
            return leaveEvents(slot, poller)
        }
        if hasEvents { poller.deliver() }
        lock.withLock { returnPolling() }
        return true
    }

    private func isParked(_ slot: WorkerSlot) -> Bool { lock.withLock { workerStates[slot.index] == .parked } }

    /// Delivers events without unparking, because enough workers are awake. Those workers run the woken actors, and
    /// poll for later events between their batches.
    private func leaveEvents(_ slot: WorkerSlot, _ poller: any ReadinessPoller) -> Bool {
        let thread = ThreadState.current
        thread.pointee.worker = nil
        poller.deliver()
        thread.pointee.worker = slot.worker
        lock.lock()
        returnPolling()
        requirePolling()
        // If the slot is no longer parked, another thread woke it through the poller, and it counts as searching.
        let isParked = workerStates[slot.index] == .parked
        lock.unlock()
        guard isParked else { return true }
        notifyOfWork()
        return waitParked(slot)
    }

    /// Polls for events between two batches and delivers them. Does nothing if another worker has the right to poll.
    func lookForEvents(_ worker: WorkerPointer) {
        lock.lock()
        let isDue = isPollingDue.load(ordering: .relaxed)
        let poller = claimPolling(workerSlots[worker.pointee.index])
        lock.unlock()
        guard let poller else { return }
        if poller.look() { poller.deliver() }
        lock.withLock {
            returnPolling()
            // A worker that was woken to poll may have parked while this thread held the right to poll.
            if isDue { requirePolling() }
        }
        if isPollingDue.load(ordering: .relaxed) { notifyOfWork() }
    }
}
