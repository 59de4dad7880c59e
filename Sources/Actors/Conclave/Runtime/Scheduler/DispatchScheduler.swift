internal import Dispatch
internal import Synchronization

/// The production scheduler: runs actors on `workerCount` work items of Dispatch, which return when they are idle.
///
/// Internals/Runtime.md explains how workers wake each other, and how a blocked one is replaced.
package final class DispatchScheduler: Scheduler, @unchecked Sendable {
    // SAFETY: the variables and the contents of `workerSlots` are only accessed under `lock`, and the shared queue
    // under `sharedLock`. A slot of `workers` is written once, before `slotCount` includes it. The rest is constant or
    // atomic.
    let lock = SpinLock()
    /// Never shrinks: another worker may steal from any worker at any time.
    private(set) var workerSlots: [WorkerSlot] = []
    private(set) var workerStates: WorkerStates
    var polling = Polling()
    /// Whether `polling.poller` is set, as a hint for workers between two batches.
    let hasPoller = Atomic<Bool>(false)
    /// Whether a worker must park so that it waits for events. Counts as queued work.
    let isPollingDue = Atomic<Bool>(false)
    var isStopping = false
    private var stopWaiters: [CheckedContinuation<Void, Never>] = []
    /// The times of the coming checks for overdue code.
    let plannedChecks = Guarded(Set<UInt64>())
    /// Until then, a shutdown waits for all jobs.
    private(set) var endOfGrace = UInt64.max
    /// The earliest time limit of a shutdown. It then stops waiting for the tasks on these workers.
    var shutdownDeadline = UInt64.max
    /// Outside threads that briefly retain one of this scheduler's actors: the watchdog and trap clean-up.
    var visitors = 0
    var watch: Watch
    var standby = StandbyWatch()
    /// A copy of `watch.period`, in nanoseconds, that can be read without the lock.
    let watchPeriod: Int?
    /// Runs the watchdog's check. Set by the initialiser and kept, for the same reason as `TimerService`'s handler.
    private(set) var runCheck: @Sendable () -> Void = {}
    let traps: TrapWatch
    let loans = LoanWatch()
    let spinSlot = SpinSlot()
    let express = ExpressQueue()

    private let sharedLock = SpinLock()
    @exclusivity(unchecked) private var shared = Ring<WorkItem>()
    /// A hint that lets a worker skip the lock if the queue is empty. Relaxed: it changes under `sharedLock`.
    private let sharedCount = Atomic<Int>(0)

    /// The workers of `workerSlots`, readable without the lock.
    let workers: UnsafeMutablePointer<WorkerPointer>
    let slotCount = Atomic<Int>(0)
    private let slotLimit: Int
    /// The maximum number of threads that run actors at a time. Exceeded briefly when a blocked handler resumes.
    let workerCount: Int
    /// A copy of `workerStates.awake`, as a hint for the fast path.
    let awake = Atomic<Int>(0)
    /// See `isFlooded`.
    let floodFlag = Atomic<Bool>(false)
    /// Each search writes `searching`, while busy workers read the fields above.
    private let padding = CacheLine.Padding()
    /// The number of workers that search for work. While it is above 0, no other worker needs waking.
    let searching = Atomic<Int>(0)

    /// - Parameters:
    ///   - watchdogTimeout: how long a handler may hold its worker before the worker is replaced and reported. Nil:
    ///     forever.
    ///   - trapIsolation: how many traps of actors the process survives.
    package init(workerCount: Int, watchdogTimeout: Duration? = nil, trapIsolation: TrapIsolation = .off) {
        precondition(workerCount > 0, "an actor system needs at least one worker")
        self.workerCount = workerCount
        workerStates = WorkerStates(workerCount: workerCount)
        slotLimit = workerCount + ThreadBudget.limit
        workers = .allocate(capacity: slotLimit)
        watch = Watch(watchdogTimeout: watchdogTimeout)
        watchPeriod = watch.period
        traps = TrapWatch(trapIsolation)
        for _ in 0..<workerCount { addSlot() }
        runCheck = { [weak self] in self?.check() }
        _ = PriorityRelay.shared
        traps.begin { [weak self] in self?.handleTrap($0, $1, $2) }
    }

    deinit {
        traps.end()
        workers.deallocate()
    }

    /// The caller holds the lock, except in the initialiser.
    private func addSlot() {
        let index = workerSlots.count
        precondition(index < slotLimit, "more slots than the thread budget allows")
        let slot = WorkerSlot(index: index, scheduler: self)
        workerSlots.append(slot)
        (workers + index).initialize(to: slot.worker)
        // Releasing: a thread that reads the new count sees the worker.
        slotCount.store(index + 1, ordering: .releasing)
    }

    /// Changes the workers' states and carries out what follows from it. The caller holds the lock.
    @discardableResult
    func updateWorkerStates<Result>(_ change: (inout WorkerStates) -> Result) -> Result {
        let before = workerStates.awake
        let result = change(&workerStates)
        if workerStates.workerSlots.count > workerSlots.count { addSlot() }
        // Sequentially consistent: see `notifyOfWork`.
        if workerStates.awake != before { awake.store(workerStates.awake, ordering: .sequentiallyConsistent) }
        if before == 0 { scheduleStandbyCheck() }
        for _ in 0..<workerStates.takeFreedReservations() { ThreadBudget.giveBack() }
        return result
    }

    package var allowsTaskThreads: Bool { !traps.areSurvived }

    // MARK: Scheduling

    package func schedule(_ runnable: RunnableCell) {
        let item = WorkItem(runnable.header)
        recordWake(of: item)
        schedule(item)
    }

    package func schedule(_ job: RunnableJob) {
        let item = WorkItem(job.job)
        if let worker = ThreadState.current.pointee.worker, worker.pointee.scheduler === self {
            worker.wakeNext(bits: item.bits)
        } else {
            schedule(item)
        }
    }

    func schedule(_ item: WorkItem) {
        inject(item)
        notifyOfWork()
    }

    /// Appends to the shared queue, or to the express queue if the item belongs there. Wakes no worker.
    func inject(_ item: WorkItem) {
        if item.isExpedited { return express.append(item) }
        sharedLock.lock()
        shared.append(item)
        sharedCount.store(shared.count, ordering: .relaxed)
        sharedLock.unlock()
    }

    /// Moves expedited actors from the shared queue to the express queue, and keeps the order of the other items.
    func requeueShared() {
        sharedLock.lock()
        defer { sharedLock.unlock() }
        for _ in 0..<shared.count {
            guard let item = shared.popFirst() else { break }
            if item.isExpedited { express.append(item) } else { shared.append(item) }
        }
        sharedCount.store(shared.count, ordering: .relaxed)
    }

    /// Moves the items of a worker that cannot run them to the shared queue, because busy workers do not steal.
    ///
    /// See `rescueNext` for the threads that may call this. Returns whether an item was moved. Wakes no worker.
    @discardableResult
    func shareItems(of worker: WorkerPointer) -> Bool {
        var hasMoved = false
        while let item = worker.pointee.runQueue.pop() ?? worker.pointee.spawnStack.pop() {
            inject(item)
            hasMoved = true
        }
        guard let next = worker.rescueNext() else { return hasMoved }
        inject(next)
        return true
    }

    /// Relaxed: a hint.
    var sharedLength: Int { sharedCount.load(ordering: .relaxed) }

    /// Whether work waits that any worker may take.
    var hasSharedWork: Bool { sharedLength > 0 || !express.isEmpty }

    func takeShared() -> WorkItem? {
        guard sharedLength > 0 else { return nil }
        sharedLock.lock()
        defer { sharedLock.unlock() }
        guard let first = shared.popFirst() else { return nil }
        sharedCount.store(shared.count, ordering: .relaxed)
        return first
    }

    /// Moves the oldest shared items to the calling worker's run queue, and returns their number. Wakes no worker.
    func moveShared(to worker: WorkerPointer, limit: Int) -> Int {
        guard sharedLength > 0 else { return 0 }
        sharedLock.lock()
        defer { sharedLock.unlock() }
        var count = 0
        while count < limit, let item = shared.first, worker.pointee.runQueue.push(item) {
            _ = shared.popFirst()
            count += 1
        }
        sharedCount.store(shared.count, ordering: .relaxed)
        return count
    }

    /// Wakes or starts a worker, unless one is searching already or the maximum number is awake.
    func notifyOfWork() {
        repeat {
            // Sequentially consistent: our work was queued before this check, and a worker that stops searching checks
            // the queues after its decrement. One of the two sees the other.
            atomicMemoryFence(ordering: .sequentiallyConsistent)
            if awake.load(ordering: .relaxed) >= workerCount || searching.load(ordering: .relaxed) > 0 { return }
            let isFirst = searching.compareExchange(expected: 0, desired: 1, ordering: .sequentiallyConsistent)
                .exchanged
            if !isFirst || wakeWorker() { return }
            searching.subtract(1, ordering: .sequentiallyConsistent)
            // Check again: another thread may have skipped its wake-up while `searching` was raised.
        } while isWorkQueued
    }

    /// Wakes or starts a worker, which inherits the caller's `searching` count. Returns false if enough are awake.
    private func wakeWorker() -> Bool {
        lock.lock()
        // Prefer the polling worker: it ran last, and the others can then release their threads.
        let preferred = polling.slot?.index
        guard let (index, hasThread) = updateWorkerStates({ $0.wake(preferring: preferred) }) else {
            lock.unlock()
            return false
        }
        let slot = workerSlots[index]
        let poller = hasThread && index == preferred ? polling.poller : nil
        let mustWatch = watch.begin()
        lock.unlock()
        if let poller {
            poller.interrupt()
        } else if hasThread {
            slot.wakeUp.signal()
        } else {
            start(slot)
        }
        if mustWatch { scheduleCheck() }
        return true
    }

    /// Whether any queue holds work. Called after a worker has stopped searching or parked.
    var isWorkQueued: Bool {
        // Sequentially consistent (see `notifyOfWork`): a thread that queues work later sees the caller's decrement.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        if hasSharedWork || isPollingDue.load(ordering: .relaxed) { return true }
        return (0..<slotCount.load(ordering: .acquiring)).contains { workers[$0].pointee.hasQueuedItems }
    }

    // MARK: Actors with a thread of their own

    package func scheduleOnOwnThread(_ runnable: RunnableCell) {
        runOnOwnThread(runnable.header.pointee.cell.ownQueue, isCounted: !runnable.hasStandby) { [self] in
            if runnable.runBatch() { scheduleOnOwnThread(runnable) }
        }
    }

    package func schedule(mayBlock: Bool, _ code: @escaping @Sendable () -> Void) {
        if mayBlock { runOnOwnThread(DispatchQueue(label: "conclave.code"), code) } else { scheduleAsTask(code) }
    }

    /// - Parameters:
    ///   - isCounted: false takes nothing from `ThreadBudget`, and never waits for a thread.
    ///   - isReserved: the caller has taken the thread from `ThreadBudget`.
    func runOnOwnThread(
        _ queue: DispatchQueue,
        isCounted: Bool = true,
        isReserved: Bool = false,
        _ code: @escaping @Sendable () -> Void
    ) {
        lock.withLock { updateWorkerStates { $0.beginOwnThread() } }
        let start: @Sendable () -> Void = { [self] in
            DispatchThreads.run(on: queue, mayWait: isCounted) { [self] in
                let thread = ThreadState.current
                thread.pointee.role.isInBudget = isCounted
                traps.isolate(code)
                thread.pointee.role.isInBudget = false
                if isCounted { ThreadBudget.giveBack() }
                let address = UInt(bitPattern: thread)
                lock.withLock { updateWorkerStates { $0.endOwnThread(address) } }
                reportIfStopped()
            }
        }
        if isCounted, !isReserved { whenThreadIsTaken(start) } else { start() }
    }

    // MARK: Shutdown

    /// How long a shutdown waits beyond its time limit.
    static var shutdownPatience: Duration { .seconds(1) }

    /// Sets `shutdownDeadline` to `time` from now, unless it is earlier.
    func limitShutdown(to time: Duration) {
        let deadline = MonotonicClock.now.addingWithoutOverflow(max(time, .zero).nanoseconds)
        lock.withLock { shutdownDeadline = min(shutdownDeadline, deadline) }
    }

    /// Whether a shutdown must stop waiting. Read under the lock.
    ///
    /// Killed actors may never get a thread, or may have millions of messages to discard.
    var isShutdownHopeless: Bool {
        MonotonicClock.now >= shutdownDeadline.addingWithoutOverflow(Self.shutdownPatience.nanoseconds)
    }

    /// Whether a handler or task keeps a thread of this system, or no thread is left for one. Read under the lock.
    var hasHungCode: Bool {
        workerStates.abandonedCount > 0 || !workerStates.reserving.isEmpty || ThreadBudget.isExhausted
    }

    package func shutdown() async {
        await withCheckedContinuation { waiter in
            lock.lock()
            isStopping = true
            endOfGrace = min(endOfGrace, MonotonicClock.now + CodeDeadline.graceNanoseconds)
            stopWaiters.append(waiter)
            isPollingDue.store(false, ordering: .relaxed)  // no worker polls from now on
            // The workers wake only to exit, so they need no watchdog.
            let idle = updateWorkerStates { $0.wakeAll() }.map { workerSlots[$0] }
            searching.add(idle.count, ordering: .sequentiallyConsistent)
            let poller = polling.poller
            let pollingSlot = polling.slot
            lock.unlock()
            for slot in idle { if slot === pollingSlot { poller?.interrupt() } else { slot.wakeUp.signal() } }
            reportIfStopped()
            // The task of a killed actor may be occupying a thread by now.
            expectEnd(by: MonotonicClock.now + CodeDeadline.graceNanoseconds)
        }
    }

    /// Called by a visitor after it has released the actors that it held.
    func visitorLeft() {
        lock.withLock { visitors -= 1 }
        reportIfStopped()
    }

    func reportIfStopped() {
        lock.lock()
        let hasStopped =
            isStopping && visitors == 0 && (workerStates.isVacant || hasOnlyUnawaitedJobs || isShutdownHopeless)
        let waiters = hasStopped ? exchange(&stopWaiters, with: []) : []
        let poller = hasStopped ? polling.poller.take() : nil
        lock.unlock()
        _ = consume poller  // outside the lock, because it closes descriptors
        for waiter in waiters { waiter.resume() }
    }

    /// Whether a caller waits in `shutdown`. Read under the lock.
    var isAwaited: Bool { !stopWaiters.isEmpty }
}
