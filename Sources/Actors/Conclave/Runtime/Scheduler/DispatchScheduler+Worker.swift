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

    /// Gives a `running` seat a thread. The queue is new, because the seat's last work item may never return.
    func start(_ seat: Seat) {
        DispatchThreads.run(on: DispatchQueue(label: "conclave.worker", qos: .default)) { [self] in
            traps.isolate { loop(seat) }
        }
    }

    /// The worker counts as searching when the loop starts.
    private func loop(_ seat: Seat) {
        let worker = seat.worker
        let thread = ThreadState.current
        lock.withLock { seat.thread = thread }
        thread.pointee.worker = worker
        defer { thread.pointee.worker = nil }
        let sliceEnd = MonotonicClock.now + Self.timeSlice
        var isSearching = true
        // A worker that starts only to poll does not spin.
        var hasWorked = false
        var batches = worker.pointee.batches.load(ordering: .relaxed)
        var nextSlotRuns = 0
        var lastSteal: UInt64?
        var spinBackoff = SpinBackoff()
        // Shared work that has waited for a long batch. It overtakes the run queue, but never twice in a row.
        var urgent: WorkItem?
        while true {
            batches &+= 1
            // Relaxed: the watchdog only checks whether the count changes.
            worker.pointee.batches.store(batches, ordering: .relaxed)
            let isUrgent = urgent != nil
            let next = urgent.take() ?? take(worker, batches, &nextSlotRuns)
            guard let item = next ?? search(worker, &isSearching, &lastSteal) else {
                isSearching = true
                if (hasWorked && spin(worker, &spinBackoff)) || park(seat) { continue } else { return }
            }
            if isSearching {
                isSearching = false
                hasWorked = true
                // Other threads relied on this last searching worker, so wake another if there is more work.
                if searching.subtract(1, ordering: .sequentiallyConsistent).newValue == 0, isWorkQueued {
                    notifyOfWork()
                }
            }
            if let header = item.header {
                if RunnableCell(header).runBatch() {
                    // Admit waiting work now: with long batches, the periodic check comes too late.
                    if !isUrgent { urgent = takeShared() }
                    worker.flushSpawnStack()
                    admitWaiting(worker)
                    worker.queue(bits: item.bits)
                }
            } else if let slot = item.takeSlot() {
                if let header = slot.redeem(), RunnableCell(header).runBatch() {
                    if !isUrgent { urgent = takeShared() }
                    worker.flushSpawnStack()
                    admitWaiting(worker)
                    if let ticket = slot.offer(header) { worker.queue(bits: ticket.bits) }
                }
            } else if let job = item.takeSwiftActorJob() {
                run(job, on: worker, thread)
            } else {
                run(item.job, thread)
            }
            // Relaxed: the thread that sets the flag does not wait for a response.
            let needsCheckIn = worker.pointee.needsCheckIn.load(ordering: .relaxed)
            guard needsCheckIn || (DispatchThreads.areWanted && MonotonicClock.now > sliceEnd) else { continue }
            if let item = urgent.take() { worker.queue(bits: item.bits) }
            guard needsCheckIn else { return passThreadOn(seat) }
            if !checkIn(seat) {
                isSearching = true
                if waitParked(seat) { continue } else { return }
            }
        }
    }

    /// Puts a busy seat behind the code that waits for a thread. It stays `running`, and keeps its queues.
    private func passThreadOn(_ seat: Seat) {
        NodePool.flushAll(ThreadState.current)
        lock.withLock { seat.thread = nil }
        // Sequentially consistent: see `notifyOfWork`. The next loop takes this count over.
        searching.add(1, ordering: .sequentiallyConsistent)
        start(seat)
    }

    /// Moves work from the shared queue and the poller to the end of this worker's queue.
    private func admitWaiting(_ worker: WorkerPointer) {
        var count: UInt32 = 0
        while count < Self.sharedQueueInterval, worker.pointee.runQueue.hasCapacity, let item = takeShared() {
            worker.push(item)
            count += 1
        }
        // A worker that parked meanwhile may have missed an item that was between the two queues.
        if count > 0 { notifyOfWork() }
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
    private func take(_ worker: WorkerPointer, _ batch: UInt32, _ nextSlotRuns: inout Int) -> WorkItem? {
        if batch % Self.sharedQueueInterval == 0 {
            if hasPoller.load(ordering: .relaxed) { admitWaiting(worker) }
            if let item = takeShared() { return item }
        }
        if nextSlotRuns < Self.nextSlotLimit {
            if let item = worker.takeNext() {
                nextSlotRuns += 1
                return item
            }
            nextSlotRuns = 0
            return worker.takeQueued() ?? takeShared()
        }
        nextSlotRuns = 0
        return worker.takeOldest() ?? worker.takeNext() ?? takeShared()
    }

    /// Searches every queue a few times. Afterwards the caller counts as searching, whatever the result.
    private func search(_ worker: WorkerPointer, _ isSearching: inout Bool, _ lastSteal: inout UInt64?) -> WorkItem? {
        if !isSearching {
            isSearching = true
            searching.add(1, ordering: .sequentiallyConsistent)
        }
        if let time = lastSteal.take() {
            while MonotonicClock.now < time + Self.stealInterval { conclave_cpu_relax() }
        }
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
        let count = seatCount.load(ordering: .acquiring)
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
    private func park(_ seat: Seat) -> Bool {
        lock.lock()
        seat.worker.pointee.needsCheckIn.store(false, ordering: .relaxed)
        updateSeating { $0.park(seat.index) }
        let poller = claimPolling(seat)
        cancelCheckIfIdle()
        lock.unlock()
        searching.subtract(1, ordering: .sequentiallyConsistent)
        if isWorkQueued, unpark(seat) {
            searching.add(1, ordering: .sequentiallyConsistent)
            if poller != nil { lock.withLock { returnPolling() } }
            return true
        }
        return if let poller { waitForEvents(seat, poller) } else { waitParked(seat) }
    }

    /// Like `park`, for a seat that is `parked` already.
    func waitParked(_ seat: Seat) -> Bool {
        let isWoken =
            lock.withLock { !isStopping }
            && Linger.allow { $0 > 0 && seat.wakeUp.wait(timeout: .now() + .milliseconds($0)) == .success }
        if isWoken { return true }
        if leave(seat) { return false }
        seat.wakeUp.wait()  // the thread that removed us from the list signals at once
        return true
    }

    /// Returns false if another thread is already waking the seat, or if enough workers are awake.
    func unpark(_ seat: Seat) -> Bool {
        lock.lock()
        let runs = updateSeating { $0.unpark(seat.index) }
        let mustWatch = runs && watch.begin()
        lock.unlock()
        if mustWatch { scheduleCheck() }
        return runs
    }

    /// Frees a `parked` seat, whose thread then returns to Dispatch. Returns false if another thread is already waking
    /// the seat.
    func leave(_ seat: Seat) -> Bool {
        // Dispatch may keep the thread for good, and its nodes would keep their slabs from being freed.
        NodePool.flushAll(ThreadState.current)
        let hasLeft = lock.withLock {
            guard updateSeating({ $0.leave(seat.index) }) else { return false }
            seat.thread = nil
            if polling.seat === seat { handPollingToDispatch() }
            return true
        }
        guard hasLeft else { return false }
        // The task that awaits the shutdown may prefer this executor. Its job must not stay in this seat's queues.
        ThreadState.current.pointee.worker = nil
        reportIfStopped()
        return true
    }

    /// Called after a blocking handler returns. Parks the seat and returns false if enough other workers are awake.
    private func checkIn(_ seat: Seat) -> Bool {
        lock.lock()
        seat.worker.pointee.needsCheckIn.store(false, ordering: .relaxed)
        let isSurplus = updateSeating { $0.resume(seat.index) }
        let mustWatch = watch.begin()
        lock.unlock()
        if mustWatch { scheduleCheck() }
        if !isSurplus { return true }
        shareItems(of: seat.worker)
        // Decide again under the lock, so that another worker is still awake. It checks the shared queue before it
        // parks.
        return !lock.withLock { updateSeating { $0.retire(seat.index) } }
    }
}
