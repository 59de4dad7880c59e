// Finds actor code that has overrun its deadline, and takes the actors away from the threads that run it.

internal import ConclavePlatform
internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

extension DispatchScheduler {
    /// The most threads that abandoned code may occupy per system. Beyond that, parents wait for their children.
    package static let abandonedLimit = ThreadBudget.limit / 2

    /// Minimum running time before code is checked.
    static var longRun: DispatchTimeInterval { .milliseconds(10) }
    /// Checks begin at multiples of this many nanoseconds, so that deadlines that are close in time share one.
    static var checkInterval: UInt64 { 5_000_000 }
    /// How many times to check whether a held thread has left the runtime's own code.
    private static var checksForCode: Int { 1000 }

    /// One actor whose overdue code was found on a thread.
    private struct Found {
        let actor: ActorCell
        let isFirstStart: Bool
        let task: Task<Void, Never>?
        let isAbandoned: Bool
    }

    /// An earlier check does not replace a later one, because it learns only the deadlines of code that runs just then.
    package func expectEnd(by deadline: UInt64) {
        let now = MonotonicClock.now
        let due = max(deadline, now)
        let time = due.addingWithoutOverflow(Self.checkInterval - due % Self.checkInterval)
        // A check leaves the set before it reads the system lanes. So it sees the caller's order, or another follows.
        guard time != .max, plannedChecks.withLock({ $0.insert(time).inserted }) else { return }
        Self.watchQueue.asyncAfter(deadline: .now() + .nanoseconds(Int(clamping: time - now))) { [weak self] in
            guard let self else { return }
            plannedChecks.withLock { _ = $0.remove(time) }
            checkAgain(ThreadState.runningActors)
            if watchPeriod == nil { replaceWorkersInLongJobs() }
        }
    }

    /// Checks again after `longRun`. Most threads run something else by then and are left alone.
    private func checkAgain(_ suspects: [UInt: UInt]) {
        if suspects.isEmpty, !lock.withLock({ isAwaited }) { return }
        Self.watchQueue.asyncAfter(deadline: .now() + Self.longRun) { [weak self] in
            self?.abandonOverdueCode(suspects)
        }
    }

    /// Runs on the queue shared by all systems, so no two checks examine the same thread.
    ///
    /// - Parameter suspects: what each thread ran at the previous check, by the address of its state.
    func abandonOverdueCode(_ suspects: [UInt: UInt]) {
        lock.withLock { visitors += 1 }
        var found: [Found] = []
        var next = UInt64.max
        var missed: [UInt: UInt] = [:]
        let now = MonotonicClock.now
        _ = Self.canObserveThreads  // prepares the process for the fence
        for (address, running) in suspects where ThreadState.hold(address, running: running) {
            guard let thread = ThreadPointer(bitPattern: address) else { continue }
            Fence.global()
            if isInCode(thread) {
                next = min(next, abandonIfOverdue(thread, now, &found))
            } else {
                missed[address] = running
            }
            // Releasing: see `leaveCode`.
            thread.pointee.isHeld.store(false, ordering: .releasing)
        }
        for overdue in found {
            overdue.task?.cancel()
            overdue.actor.publishAbandonment(isAbandoned: overdue.isAbandoned)
            if overdue.isAbandoned { overdue.actor.loseCode(.killed, isFirstStart: overdue.isFirstStart) }
        }
        found = []
        // Not without work: this check may come after the shutdown, and must then start no thread.
        if isWorkQueued { notifyOfWork() }
        visitorLeft()
        if !missed.isEmpty { checkAgain(missed) }
        // A job of an abandoned task may hang at any time.
        if lock.withLock({ isAwaited }) { next = min(next, now + CodeDeadline.graceNanoseconds) }
        if next != .max { expectEnd(by: next) }
    }

    /// Whether the thread is in an actor's code. Waits briefly for a thread that is in the runtime's own code.
    private func isInCode(_ thread: ThreadPointer) -> Bool {
        for _ in 0..<Self.checksForCode {
            // Acquiring: see `enterCode`.
            if thread.pointee.runsCode.load(ordering: .acquiring) { return true }
            conclave_cpu_relax()
        }
        return false
    }

    /// Abandons the code that runs on a held thread if it is overdue. Before that, cancels it if a stop waits.
    ///
    /// - Returns: when to check again.
    private func abandonIfOverdue(_ thread: ThreadPointer, _ now: UInt64, _ found: inout [Found]) -> UInt64 {
        // Innermost first: the actors being started, then the actor whose handler starts them.
        var nested: [(incarnation: IncarnationPointer, isFirstStart: Bool)] = []
        var start = thread.pointee.spawns.innermost
        while let frame = start?.pointee {
            if nested.last?.incarnation != frame.incarnation { nested.append((frame.incarnation, true)) }
            start = frame.outer
        }
        let address = thread.pointee.running.load(ordering: .relaxed)
        if address != ThreadState.job, let running = IncarnationPointer(bitPattern: address),
            nested.last?.incarnation != running
        {
            nested.append((running, false))
        }
        let live = nested.filter { !$0.incarnation.pointee.isAbandoned }.map { $0.incarnation.pointee.cell }
        for actor in live where actor.system.scheduler === self {
            guard actor.cancelBusyHandler() else { return now + 1 }
        }
        guard let outermost = nested.last?.incarnation, outermost.pointee.cell.system.scheduler === self else {
            return .max
        }
        if outermost.pointee.isAbandoned {
            // A job of an abandoned task. Only the system's shutdown waits for it.
            if lock.withLock({ isAwaited }) { _ = giveUp(thread, outermost) }
            return .max
        }
        let actor = outermost.pointee.cell
        guard let wait = actor.latestCodeDeadline.wait(at: now) else { return .max }
        if wait > 0 { return now + wait }
        // A task of these actors may be using its context on another thread, or on the held one.
        let awaiting = nested.filter { $0.incarnation.pointee.isAwaiting }.map { $0.incarnation.pointee.cell }
        defer { for actor in awaiting { actor.handlerLock.release(ThreadState.current) } }
        guard awaiting.allSatisfy({ $0.handlerLock.tryAcquire(ThreadState.current) }) else { return now + 1 }
        guard giveUp(thread, outermost) else {
            found.append(Found(actor: actor, isFirstStart: false, task: nil, isAbandoned: false))
            return now + 10 * CodeDeadline.graceNanoseconds
        }
        // A task is cut off by its mark, because its job may also run immediate tasks.
        if !thread.runsOnlyJob { thread.cutOff() }
        for (incarnation, isFirstStart) in nested {
            let actor = incarnation.pointee.cell
            let task = actor.abandonCode()
            found.append(Found(actor: actor, isFirstStart: isFirstStart, task: task, isAbandoned: true))
        }
        return .max
    }

    /// Stops waiting for the thread and lets another one do its work. Returns false if too many threads are abandoned.
    private func giveUp(_ thread: ThreadPointer, _ incarnation: IncarnationPointer) -> Bool {
        lock.lock()
        defer { lock.unlock() }
        // After a shutdown's time limit no actor restarts, so abandoned code cannot take more and more threads.
        let limit = MonotonicClock.now < shutdownDeadline ? Self.abandonedLimit : .max
        if let slot = workerSlots.first(where: { $0.thread == thread }) {
            if workerStates[slot.index] == .abandoned { return true }
            guard replace(slot, by: { $0.abandon(slot.index, limit: limit, reserve: ThreadBudget.take) }) else {
                return false
            }
            lock.unlock()
            Fence.global()  // see `wakeNext`
            lock.lock()
            shareItems(of: slot.worker)
        } else if incarnation.pointee.header.pointee.runsOnOwnThread || thread.pointee.role.isStandby,
            thread.pointee.running.load(ordering: .relaxed) == UInt(bitPattern: incarnation)
        {
            return updateWorkerStates { $0.abandonOwnThread(UInt(bitPattern: thread), limit: limit) }
        }
        // Any other thread belongs to the host program, and is starting an actor or was lent to one.
        return true
    }
}
