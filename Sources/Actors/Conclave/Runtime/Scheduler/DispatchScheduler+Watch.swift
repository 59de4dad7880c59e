// The watchdog: finds handlers that hold their worker for too long without declaring it.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

/// A thread whose handler blocks or computes for too long outside of `Context.blocking`.
public struct BlockedWorker: Sendable {
    /// The actor's path, or nil if the worker is running a task or the kernel offers no safe way to find out.
    public let actor: String?
    /// The type of the actor's messages, or nil if `actor` is nil.
    public let messageType: Any.Type?
    /// Whether another worker took its place.
    ///
    /// False if the process has no thread to spare, or if the handler is running on an asking task's thread.
    public let isReplaced: Bool
}

extension BlockedWorker {
    init(running actor: ActorCell?, isReplaced: Bool) {
        self.init(actor: actor?.path, messageType: actor?.header.pointee.runtime.messageType, isReplaced: isReplaced)
    }
}

extension DispatchScheduler {
    /// The watchdog's state. Guarded by the scheduler's lock.
    struct Watch {
        /// Nanoseconds between two checks. Nil if the watchdog is off.
        let period: Int?
        var detector = StallDetector()
        /// Whether a check is scheduled. Checks run only while a worker is busy, so that an idle system uses no CPU.
        private(set) var isOn = false
        var onBlocked: @Sendable (BlockedWorker) -> Void = { _ in }
        var onShortage: (@Sendable (LogLine) -> Void)?
        /// How many more checks may be cancelled before `renewedAt`.
        private var cancellations = (left: 0, renewedAt: UInt64(0))
        /// Limited because each cancellation costs two system calls.
        private static let cancellationsPerPeriod = 8
        /// A system that reaches the limit is busy, and cancels no check for this many nanoseconds.
        private static let busyTime: UInt64 = 1_000_000_000

        init(watchdogTimeout: Duration?) {
            precondition(
                watchdogTimeout.map { $0 >= .milliseconds(1) } ?? true,
                "the watchdog's limit must be at least one millisecond"
            )
            period = watchdogTimeout.map { Int(clamping: $0.nanoseconds / StallDetector.checksPerTimeout) }
        }

        /// Called when a worker becomes busy. Returns true if the caller must schedule the next check.
        mutating func begin() -> Bool {
            if isOn || period == nil { return false }
            isOn = true
            return true
        }

        /// Called when the last worker parks. Returns true if the caller must cancel the next check.
        mutating func endEarly(now: UInt64) -> Bool {
            guard isOn, let period else { return false }
            if now >= cancellations.renewedAt { cancellations = (Self.cancellationsPerPeriod, now + UInt64(period)) }
            guard cancellations.left > 0 else { return false }
            cancellations.left -= 1
            if cancellations.left == 0 { cancellations.renewedAt = now + Self.busyTime }
            end()
            return true
        }

        mutating func end() {
            isOn = false
            detector = StallDetector()
        }
    }

    /// Sets the handler for blocked workers. It is called on the watchdog's thread.
    func report(blocked handler: @escaping @Sendable (BlockedWorker) -> Void) {
        lock.withLock { watch.onBlocked = handler }
    }

    /// - Parameter isWave: a worker is stuck and more may follow, so the check runs after half the period.
    func scheduleCheck(isWave: Bool = false) {
        guard let period = watchPeriod else { return }
        let delay = isWave ? period / 2 : period
        if let alarm = attachedPoller?.watchdogAlarm {
            alarm.setAlarm(at: MonotonicClock.now + UInt64(delay), runCheck)
        } else {
            Self.watchQueue.asyncAfter(deadline: .now() + .nanoseconds(delay), execute: runCheck)
        }
    }

    /// Cancels the next check if no worker is busy, so that a rare event does not also wake the watchdog.
    ///
    /// The caller holds the lock. Otherwise this could cancel the check of a worker that has just become busy.
    func cancelCheckIfIdle() {
        guard awake.load(ordering: .relaxed) == 0, let alarm = polling.poller?.watchdogAlarm,
            !workerStates.workerSlots.contains(.stuck), watch.endEarly(now: MonotonicClock.now)
        else { return }
        alarm.setAlarm(at: nil) {}
    }

    /// Shared by all systems, since a check is short.
    static let watchQueue = DispatchQueue(label: "conclave.watchdog")
    /// Whether the kernel lets another thread safely read what a thread runs.
    static let canObserveThreads = Fence.prepareHeavy()

    func check() { if checkWorkers() { visitorLeft() } }

    /// Returns true if the check found stuck workers. The caller must then call `visitorLeft`.
    private func checkWorkers() -> Bool {
        var found: [(actor: ActorCell?, isReplaced: Bool)] = []
        var rescued = false
        lock.lock()
        let othersAreStuck = workerStates.workerSlots.contains(.stuck)
        for slot in workerSlots {
            let occupancy = workerStates[slot.index]
            // Relaxed: only tells whether the thread runs anything.
            if occupancy == .running, let thread = slot.thread, thread.pointee.running.load(ordering: .relaxed) != 0 {
                let batches = slot.batches
                guard watch.detector.isStuck(slot.index, batches: batches, othersAreStuck: othersAreStuck) else {
                    continue
                }
                replace(slot, ifStillIn: batches) { found.append(($0 ?? slot.observedSwiftActorCaller, $1)) }
            } else if occupancy != .stuck {
                watch.detector.forget(slot.index)
            }
            // This cannot race with `takeNext`: the stuck thread must first check in under the lock.
            if workerStates[slot.index] == .stuck, shareItems(of: slot.worker) { rescued = true }
        }
        let isWave = workerStates.workerSlots.contains(.stuck)
        let goesOn = isWave || workerStates.awake > 0
        if goesOn { requirePollingIfUnused() } else { watch.end() }
        let onBlocked = watch.onBlocked
        if !found.isEmpty { visitors += 1 }
        lock.unlock()
        // End the batch at once: the watchdog would not detect another blocking message in it.
        for (actor, isReplaced) in found where isReplaced { actor?.header.post(.endBatch) }
        if goesOn { scheduleCheck(isWave: isWave) }
        if rescued || !found.isEmpty || isPollingDue.load(ordering: .relaxed) { notifyOfWork() }
        for (actor, isReplaced) in found { onBlocked(BlockedWorker(running: actor, isReplaced: isReplaced)) }
        return !found.isEmpty
    }

    /// Tries to replace a worker that has not left `batch`, and calls `report` while its thread is observed.
    ///
    /// The caller holds the lock, so that the thread cannot give its worker slot back in the meantime.
    func replace(_ slot: WorkerSlot, ifStillIn batch: UInt32, report: (ActorCell?, _ isReplaced: Bool) -> Void) {
        slot.thread?.observe { actor in
            guard slot.batches == batch else { return }
            report(actor, replace(slot) { $0.replace(slot.index, reserve: ThreadBudget.take) })
        }
    }

    /// Lets another worker take this one's place, unless `change` refuses. The caller holds the lock.
    func replace(_ slot: WorkerSlot, by change: (inout WorkerStates) -> Bool) -> Bool {
        guard updateWorkerStates(change) else { return false }
        handOnPolling()
        slot.worker.pointee.needsCheckIn.store(true, ordering: .relaxed)
        return true
    }
}
