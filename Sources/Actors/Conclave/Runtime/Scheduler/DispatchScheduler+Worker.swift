internal import ConclavePlatform
internal import Dispatch
internal import Synchronization

extension DispatchScheduler {
    /// Nanoseconds for which a busy worker keeps its thread while other code waits for one.
    private static var timeSlice: UInt64 { 1_000_000 }
    private static var searchRounds: Int { 4 }
    /// The minimum time between two steals by one worker, in nanoseconds.
    ///
    /// Stealing short items one at a time slows the worker that produces them, because both use the same cache lines. A
    /// short wait lets the thief take several at once.
    private static var stealInterval: UInt64 { 4000 }
    /// The maximum number of consecutive items from the next-slot while others wait in the run queue.
    private static var nextSlotLimit: Int { 64 }
    /// Every N batches, the poller and the shared queue go first, so that busy workers cannot starve them.
    private static var sharedQueueInterval: UInt32 { 61 }

    /// Gives a `running` slot a thread. The queue is new, because the slot's last work item may never return.
    func start(_ slot: WorkerSlot) {
        DispatchThreads.run(on: DispatchQueue(label: "conclave.worker", qos: .default)) { [self] in
            traps.isolate { loop(slot) }
        }
    }

    /// The worker counts as searching when the loop starts.
    private func loop(_ slot: WorkerSlot) {
        let worker = slot.worker
        let thread = ThreadState.current
        lock.withLock { slot.thread = thread }
        thread.pointee.worker = worker
        defer { thread.pointee.worker = nil }
        let sliceEnd = MonotonicClock.now + Self.timeSlice
        var isSearching = true
        // A worker that starts only to poll does not spin.
        var hasWorked = false
        var batches = worker.pointee.batches.load(ordering: .relaxed)
        var nextSlotRuns = 0
        var lastSteal: UInt64?
        var balancing = Balancing(due: sliceEnd)
        var spinBackoff = SpinBackoff()
        var floodBackoff = SpinBackoff()
        // Work that has waited for a long batch overtakes the run queue, but never twice in a row. An actor that is
        // alone also continues from here.
        var urgent: WorkItem?
        var expressShare = ExpressShare()
        var searches: UInt32 = 0
        while true {
            batches &+= 1
            // Relaxed: the watchdog only checks whether the count changes.
            worker.pointee.batches.store(batches, ordering: .relaxed)
            let isUrgent = urgent != nil
            let first = urgent.take() ?? overtake(on: worker, &expressShare, &searches)
            let next = first ?? take(worker, batches, &nextSlotRuns, &balancing) ?? express.take()
            guard let item = next ?? search(worker, &isSearching, &lastSteal, &floodBackoff) else {
                isSearching = true
                if (hasWorked && spin(worker, &spinBackoff)) || park(slot) { continue } else { return }
            }
            if isSearching {
                isSearching = false
                hasWorked = true
                endSearch()
            }
            if let header = item.header {
                if RunnableCell(header).runBatch() {
                    // Admit waiting work now: with long batches, the periodic check comes too late.
                    if !isUrgent, !expressShare.isRunning { urgent = takeShared() }
                    worker.flushSpawnStack()
                    admitWaiting(worker)
                    if let overdue = balance(worker, &balancing) {
                        if urgent == nil, !isUrgent { urgent = overdue } else { worker.queue(bits: overdue.bits) }
                    }
                    // To queue an actor that is alone would wake another worker for nothing.
                    let isAlone = urgent == nil && worker.hasNoItems && isExpressQuiet(searches)
                    if isAlone { urgent = item } else { worker.queue(bits: item.bits) }
                }
            } else if let standbySlot = item.takeSlot() {
                if let header = standbySlot.redeem(), RunnableCell(header).runBatch() {
                    if !isUrgent { urgent = takeShared() }
                    worker.flushSpawnStack()
                    admitWaiting(worker)
                    if let ticket = standbySlot.offer(header) { worker.queue(bits: ticket.bits) }
                }
            } else if let job = item.takeSwiftActorJob() {
                run(job, on: worker, thread)
            } else {
                run(item.job, thread)
            }
            if expressShare.isRunning { expressShare.end(at: MonotonicClock.now) }
            // Relaxed: the thread that sets the flag does not wait for a response.
            let needsCheckIn = worker.pointee.needsCheckIn.load(ordering: .relaxed)
            guard needsCheckIn || (DispatchThreads.areWanted && MonotonicClock.now > sliceEnd) else { continue }
            if let item = urgent.take() { worker.queue(bits: item.bits) }
            guard needsCheckIn else { return passThreadOn(slot) }
            if !checkIn(slot) {
                isSearching = true
                if waitParked(slot) { continue } else { return }
            }
        }
    }

    /// Other threads relied on the last searching worker, so it wakes another if there is more work.
    @inline(__always)
    private func endSearch() {
        // Sequentially consistent: see `notifyOfWork`.
        if searching.subtract(1, ordering: .sequentiallyConsistent).newValue == 0, isWorkQueued { notifyOfWork() }
    }

    /// Puts a busy slot behind the code that waits for a thread. It stays `running`, and keeps its queues.
    private func passThreadOn(_ slot: WorkerSlot) {
        NodePool.flushAll(ThreadState.current)
        lock.withLock { slot.thread = nil }
        // Sequentially consistent: see `notifyOfWork`. The next loop takes this count over.
        searching.add(1, ordering: .sequentiallyConsistent)
        start(slot)
    }

    /// Moves work from the shared queue and the poller to the end of this worker's queue.
    private func admitWaiting(_ worker: WorkerPointer) {
        // A worker that parked meanwhile may have missed an item that was between the two queues.
        if moveShared(to: worker, limit: Int(Self.sharedQueueInterval)) > 0 { notifyOfWork() }
        if hasPoller.load(ordering: .relaxed) { lookForEvents(worker) }
    }

    private func run(_ job: UnownedJob, _ thread: ThreadPointer) {
        thread.pointee.loans.left = ThreadState.lendings
        thread.pointee.loans.since = 0
        thread.enterJob()
        RunnableJob(job, on: self).run()
        thread.leave()
        thread.pointee.loans.left = 0
    }

    /// Returns the next item without searching other workers' queues.
    @inline(__always)
    private func take(_ worker: WorkerPointer, _ batch: UInt32, _ nextSlotRuns: inout Int, _ balancing: inout Balancing)
        -> WorkItem?
    {
        if batch % Self.sharedQueueInterval == 0 {
            if let overdue = balance(worker, &balancing) { return overdue }
            if hasPoller.load(ordering: .relaxed) { admitWaiting(worker) }
            if let item = takeShared() { return item }
        }
        if nextSlotRuns < Self.nextSlotLimit {
            if let item = worker.takeNext() {
                nextSlotRuns += 1
                return item
            }
            nextSlotRuns = 0
            return worker.takeQueued() ?? (isFlooded ? nil : takeShared())
        }
        nextSlotRuns = 0
        return worker.takeOldest() ?? worker.takeNext() ?? takeShared()
    }

    /// Searches every queue a few times. Afterwards the caller counts as searching, whatever the result.
    private func search(
        _ worker: WorkerPointer,
        _ isSearching: inout Bool,
        _ lastSteal: inout UInt64?,
        _ floodBackoff: inout SpinBackoff
    ) -> WorkItem? {
        if !isSearching {
            isSearching = true
            searching.add(1, ordering: .sequentiallyConsistent)
        }
        if let time = lastSteal.take() {
            while MonotonicClock.now < time + Self.stealInterval { conclave_cpu_relax() }
        }
        // Stealing comes first, because another worker's batch may wait behind a slow handler.
        if isFlooded, let item = steal(worker) ?? takeSharedInFlood(worker, &floodBackoff) { return item }
        for _ in 0..<Self.searchRounds {
            if let item = takeShared() { return item }
            if let item = steal(worker) {
                lastSteal = MonotonicClock.now
                return item
            }
        }
        return nil
    }

    private func steal(_ thief: WorkerPointer) -> WorkItem? {
        // Acquiring: all workers below this number are initialised.
        let count = slotCount.load(ordering: .acquiring)
        for offset in 1..<max(count, 1) {
            let victim = workers[(thief.pointee.index + offset) % count]
            if let item = thief.pointee.runQueue.steal(from: victim.pointee.runQueue) { return item }
            if let item = victim.pointee.spawnStack.pop() { return item }
        }
        return nil
    }

    // MARK: Parking

    /// Waits for work. Returns true if there may be some; the worker then counts as searching. Returns false if the
    /// thread must return to Dispatch.
    private func park(_ slot: WorkerSlot) -> Bool {
        lock.lock()
        slot.worker.pointee.needsCheckIn.store(false, ordering: .relaxed)
        updateWorkerStates { $0.park(slot.index) }
        let poller = claimPolling(slot)
        cancelCheckIfIdle()
        lock.unlock()
        searching.subtract(1, ordering: .sequentiallyConsistent)
        if isWorkQueued, unpark(slot) {
            searching.add(1, ordering: .sequentiallyConsistent)
            if poller != nil { lock.withLock { returnPolling() } }
            return true
        }
        return if let poller { waitForEvents(slot, poller) } else { waitParked(slot) }
    }

    /// Like `park`, for a slot that is `parked` already.
    func waitParked(_ slot: WorkerSlot) -> Bool {
        let isWoken =
            lock.withLock { !isStopping }
            && Linger.allow { $0 > 0 && slot.wakeUp.wait(timeout: .now() + .milliseconds($0)) == .success }
        if isWoken { return true }
        if leave(slot) { return false }
        slot.wakeUp.wait()  // the thread that removed us from the list signals at once
        return true
    }

    /// Returns false if another thread is already waking the slot, or if enough workers are awake.
    func unpark(_ slot: WorkerSlot) -> Bool {
        lock.lock()
        let runs = updateWorkerStates { $0.unpark(slot.index) }
        let mustWatch = runs && watch.begin()
        lock.unlock()
        if mustWatch { scheduleCheck() }
        return runs
    }

    /// Frees a `parked` slot, whose thread then returns to Dispatch. Returns false if another thread is already waking
    /// the slot.
    func leave(_ slot: WorkerSlot) -> Bool {
        // Dispatch may keep the thread for good, and its nodes would keep their slabs from being freed.
        NodePool.flushAll(ThreadState.current)
        let hasLeft = lock.withLock {
            guard updateWorkerStates({ $0.leave(slot.index) }) else { return false }
            slot.thread = nil
            if polling.slot === slot { handPollingToDispatch() }
            return true
        }
        guard hasLeft else { return false }
        // The task that awaits the shutdown may prefer this executor. Its job must not stay in this slot's queues.
        ThreadState.current.pointee.worker = nil
        reportIfStopped()
        return true
    }

    /// Called after a blocking handler returns. Parks the slot and returns false if enough other workers are awake.
    private func checkIn(_ slot: WorkerSlot) -> Bool {
        lock.lock()
        slot.worker.pointee.needsCheckIn.store(false, ordering: .relaxed)
        let isSurplus = updateWorkerStates { $0.resume(slot.index) }
        let mustWatch = watch.begin()
        lock.unlock()
        if mustWatch { scheduleCheck() }
        if !isSurplus { return true }
        shareItems(of: slot.worker)
        // Decide again under the lock, so that another worker is still awake. It checks the shared queue before it
        // parks.
        return !lock.withLock { updateWorkerStates { $0.retire(slot.index) } }
    }
}
