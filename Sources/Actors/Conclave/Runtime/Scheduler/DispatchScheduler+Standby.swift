// Runs the few actors that must not wait for busy workers, such as those that send a cluster's heartbeats.
//
// Internals/Runtime.md explains their tickets. They need no other thread while the workers keep up.

internal import Dispatch
internal import Synchronization

/// Which actors get a standby thread if they wait too long for a worker.
@usableFromInline
package enum Standby: UInt8, Sendable {
    case none
    case actor
    /// The actor and all its descendants.
    case tree
}

/// Holds the scheduling right of an actor with a standby, until a worker or the standby takes it.
final class StandbySlot: Sendable {
    /// The address of the waiting actor's header, or 0, and `ticketBit`.
    private let state = Atomic<UInt>(0)
    /// Whether the actor was already waiting at the last check. Relaxed: a stale value moves it by one check.
    private let wasSeen = Atomic(false)
    /// See `Context.runAfterReadyActors`. Relaxed: only holders of the scheduling right use it.
    let runsLast = Atomic(false)

    /// A ticket for this slot is in a queue. There is at most one, so tickets do not pile up behind hung workers.
    private static var ticketBit: UInt { 1 }

    /// Takes over the scheduling right. Returns a ticket if the caller must queue one.
    func offer(_ header: CellPointer) -> WorkItem? {
        wasSeen.store(false, ordering: .relaxed)
        // Releasing: the next holder of the scheduling right sees what this one wrote.
        let before = state.exchange(UInt(bitPattern: header) | Self.ticketBit, ordering: .releasing)
        return before & Self.ticketBit == 0 ? WorkItem(self) : nil
    }

    /// Called by the worker that has the ticket. Nil if the standby was first. Acquiring: see `offer`.
    func redeem() -> CellPointer? { CellPointer(bitPattern: state.exchange(0, ordering: .acquiring) & ~Self.ticketBit) }

    /// Takes an actor that has waited since the last call. Its ticket stays in the queue. Acquiring: see `offer`.
    fileprivate func takeIfOverdue() -> CellPointer? {
        guard state.load(ordering: .relaxed) > Self.ticketBit, wasSeen.exchange(true, ordering: .relaxed) else {
            return nil
        }
        let before = state.bitwiseAnd(Self.ticketBit, ordering: .acquiring).oldValue
        return CellPointer(bitPattern: before & ~Self.ticketBit)
    }
}

extension DispatchScheduler {
    /// Guarded by the scheduler's lock.
    struct StandbyWatch {
        fileprivate var slots: [StandbySlot] = []
        /// Whether a check is scheduled. Checks run only while a worker is awake.
        fileprivate var isOn = false
        /// Not the watchdog's queue, which waits for threads to leave their code.
        fileprivate var queue: DispatchQueue?
    }

    /// The time between two checks. An actor waits for at most two of them.
    private static var standbyInterval: DispatchTimeInterval { .milliseconds(5) }

    func makeStandbySlot() -> StandbySlot {
        let slot = StandbySlot()
        lock.withLock {
            if standby.queue == nil { standby.queue = DispatchQueue(label: "conclave.standby") }
            standby.slots.append(slot)
            scheduleStandbyCheck()
        }
        return slot
    }

    /// Takes over the right to run an actor that has a standby.
    func schedule(_ header: CellPointer, in slot: StandbySlot) {
        let thread = ThreadState.current
        // The workers are behind. Otherwise each step from one such actor to the next would wait for a check.
        if thread.pointee.role.isStandby { return runOnStandby(RunnableCell(header)) }
        // Read first: after `offer`, another thread may run the actor.
        let runsLast = slot.runsLast.load(ordering: .relaxed)
        guard let ticket = slot.offer(header) else { return }
        guard let worker = thread.pointee.worker, worker.pointee.schedulerID == UInt(bitPattern: ObjectIdentifier(self))
        else { return schedule(ticket) }
        if runsLast { worker.wakeLast(bits: ticket.bits) } else { worker.wakeNext(bits: ticket.bits) }
    }

    /// Each actor gets a thread to itself, so that a slow state machine does not delay the heartbeats.
    private func runOnStandby(_ actor: RunnableCell) {
        runOnOwnThread(DispatchQueue(label: "conclave.standby.actor"), isCounted: false) {
            let thread = ThreadState.current
            thread.pointee.role.isStandby = true
            defer { thread.pointee.role.isStandby = false }
            let header = actor.header
            while RunnableCell(header).runBatch() {}
        }
    }

    /// Schedules the next check, if one is needed. The caller holds the lock.
    func scheduleStandbyCheck() {
        guard !standby.isOn, !standby.slots.isEmpty, workerStates.awake > 0, !isStopping else { return }
        standby.isOn = true
        standby.queue?.asyncAfter(deadline: .now() + Self.standbyInterval) { [weak self] in self?.checkStandby() }
    }

    private func checkStandby() {
        lock.lock()
        visitors += 1
        var overdue: [CellPointer] = []
        for index in standby.slots.indices.reversed() {
            if let header = standby.slots[index].takeIfOverdue() { overdue.append(header) }
            // The actor has been freed, and its last ticket redeemed.
            if isKnownUniquelyReferenced(&standby.slots[index]) { standby.slots.remove(at: index) }
        }
        let poller = claimPollingForStandby()
        lock.unlock()
        for header in overdue { runOnStandby(RunnableCell(header)) }
        if let poller { pollOnStandby(poller) }
        lock.withLock {
            standby.isOn = false
            scheduleStandbyCheck()
        }
        visitorLeft()
    }

    /// Takes the right to poll if no worker has used it since the last check. The caller holds the lock.
    private func claimPollingForStandby() -> (any ReadinessPoller)? {
        let wasUsed = exchange(&polling.wasUsedSinceStandby, with: false)
        guard !wasUsed, polling.slot == nil, !isStopping, let poller = polling.poller else { return nil }
        polling.isHeldByStandby = true
        return poller
    }

    private func pollOnStandby(_ poller: any ReadinessPoller) {
        let thread = ThreadState.current
        thread.pointee.role.isStandby = true
        if poller.look() { poller.deliver() }
        thread.pointee.role.isStandby = false
        lock.withLock {
            polling.isHeldByStandby = false
            // A worker may have parked meanwhile without the right to poll.
            if workerStates.awake < workerCount { requirePolling() }
        }
        if isWorkQueued { notifyOfWork() }
    }
}

extension RunnableCell {
    /// Whether the actor runs even if other actors occupy all workers.
    package var hasStandby: Bool { header.pointee.standby != .none }
}
