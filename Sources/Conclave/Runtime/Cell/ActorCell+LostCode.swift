// Handlers and hooks that never return, because they trapped or overran the actor's shutdown timeout.

internal import Dispatch
internal import Synchronization

extension ActorCell {
    /// Ends the incarnation after its running handler or hook was lost. Releases the scheduling right.
    ///
    /// - Parameter isFirstStart: the lost code was the actor's first start, so there will be no other incarnation.
    func loseCode(_ reason: ExitReason, isFirstStart: Bool) {
        hasBehavior = false  // a trapped frame may have left it half changed
        header.pointee.isAwaiting = false
        relations?.handler = nil
        switch life.phase {
        case .starting:
            isStarting.store(false, ordering: .relaxed)
            if isFirstStart {
                releaseName()
                withdrawReservedNames()
            }
            beginEnding(reason, isFinal: isFirstStart)
        case .running: requestEnd(reason)
        case .ending: life.beginEnding(reason)
        case .suspended, .terminated: break
        }
        // The caller's thread is not one of the scheduler's workers.
        header.schedule(ThreadState.current)
    }

    /// Replaces the Dispatch queue of an `ownThread` actor, because the lost code still blocks the old queue.
    func renewOwnQueue() { relations?.ownQueue = DispatchQueue(label: "conclave.\(name ?? "actor")") }

    // MARK: The time limit

    /// How long code may keep running after a kill or after the shutdown timeout.
    static var graceNanoseconds: UInt64 { 100_000_000 }

    /// Sets the time by which the actor must end. Code that has not returned `graceNanoseconds` later is abandoned.
    func limitCode(to end: UInt64) {
        owningSystem._withUnsafeGuaranteedRef { system in
            let now = system.timers.now
            let wait = end.addingWithoutOverflow(Self.graceNanoseconds) - min(end, now)
            if let earlier = endDeadline.load(ordering: .relaxed).wait(at: now), earlier <= wait {
                // The check for the earlier deadline may have come while no code was running.
                return system.scheduler.expectEnd(by: now + earlier)
            }
            // Sequentially consistent: see `DispatchScheduler.expectEnd`.
            endDeadline.store(CodeDeadline(in: wait, at: now), ordering: .sequentiallyConsistent)
            system.scheduler.expectEnd(by: now.addingWithoutOverflow(wait))
        }
    }

    /// Ends the actor without its `stopping` hook. The parent decides what follows.
    func kill() {
        limitCode(to: owningSystem._withUnsafeGuaranteedRef { $0.timers.now })
        header.post(.kill)
    }

    /// Schedules another check for overdue code, because the last check may have run before this hook began.
    ///
    /// - Parameter minimumWait: nanoseconds before the check. It lets frequent calls share one check.
    func expectEndOfHook(minimumWait: UInt64 = 0) {
        let deadline = endDeadline.load(ordering: .relaxed)
        if deadline == .none { return }
        owningSystem._withUnsafeGuaranteedRef { system in
            let now = system.timers.now
            if let wait = deadline.wait(at: now) { system.scheduler.expectEnd(by: now + max(wait, minimumWait)) }
        }
    }

    /// Drops the last incarnation's deadline. Orders that are still unread apply to the next incarnation.
    func renewCodeLimit() {
        // Sequentially consistent, so that the lane is read after the store.
        endDeadline.store(.none, ordering: .sequentiallyConsistent)
        for mail in header.peekSystemMail() + (relations?.unreadMail ?? []) {
            switch mail {
            case .kill: limitCode(to: system.timers.now)
            case .end(let order): if let end = order.kills ? system.timers.now : order.deadline { limitCode(to: end) }
            default: break
            }
        }
    }

    // MARK: Abandoning code

    /// Handles system mail. While one item runs actor code, which may be abandoned, the rest waits in `unreadMail`.
    func handleMail() {
        let memory = header
        guard memory.hasSystemMail || relations?.unreadMail.isEmpty == false else { return }
        var mail = memory.takeSystemMail()[...]
        if let relations, !relations.unreadMail.isEmpty {
            swap(&mail, &relations.unreadMail)
            mail.append(contentsOf: relations.unreadMail)
            relations.unreadMail = []
        }
        while let next = mail.popFirst() {
            if next.runsCode, !mail.isEmpty {
                let relations = require()
                swap(&mail, &relations.unreadMail)
                handle(next)
                if memory != header { return }
                swap(&mail, &relations.unreadMail)
            } else {
                handle(next)
                if memory != header { return }
            }
        }
    }

    /// Moves the actor and its mailbox to new memory, leaving the old memory to the code that still uses it.
    ///
    /// The caller has the scheduling right, or holds the thread that has it: see `ThreadPointer.leaveCode`. The context
    /// of the abandoned code then refers to a separate actor that has ended, so the code can neither change nor send
    /// anything. See also `ThreadPointer.isCutOff`.
    ///
    /// - Parameter isSuspended: no thread runs the code, because it is a task that awaits.
    ///
    /// - Returns: the task of an asynchronous handler, which must be cancelled.
    @discardableResult
    func abandonCode(isSuspended: Bool = false) -> Task<Void, Never>? {
        let old = header
        let runsOnOwnThread = old.pointee.runsOnOwnThread
        let abandoned = ActorCell(
            runtime: old.pointee.runtime,
            system: owningSystem,
            parent: parentReference,
            name: name,
            options: SpawnOptions(runsOn: runsOnOwnThread ? .ownThread : .workers),
            factory: factory,
            isAbandoned: true
        )
        let fresh = abandoned.header
        let (own, left) = (require(), abandoned.require())
        left.successor = .passRetained(self)
        if own.abandoned.count == Self.abandonedKept { own.abandoned.removeFirst() }
        own.abandoned.append(abandoned)
        left.handlerExecutor = own.handlerExecutor.take()
        let task = own.handler.take()
        abandoned.life.terminate(.killed)
        abandoned.hasBehavior = hasBehavior
        hasBehavior = false
        if runsOnOwnThread { renewOwnQueue() }
        // The two cells swap memory. Each keeps its mailbox, because `tail` is stored in the cell.
        // The thread sanitizer would count `swap` as a write to the whole header, which senders read.
        (old.pointee.head, fresh.pointee.head) = (fresh.pointee.head, old.pointee.head)
        fresh.pointee.isReceiving = old.pointee.isReceiving
        fresh.pointee.notesActivity = old.pointee.notesActivity
        old.pointee.isReceiving = false
        old.pointee.needsAttention = true
        // Releasing: other threads see the memory fully initialised. `abandoned` is retained until its code returns.
        fresh.pointee.owner.store(.passUnretained(self), ordering: .releasing)
        abandoned.headerAddress.store(old, ordering: .releasing)
        headerAddress.store(fresh, ordering: .releasing)
        old.pointee.owner.store(.passRetained(abandoned), ordering: .releasing)
        // From now on, `post` redirects system mail to the new memory.
        let mark = CellHeader.abandoned | (isSuspended ? CellHeader.parked : 0)
        own.unreadMail.append(
            contentsOf: CellHeader.read(old.pointee.systemLane.exchange(mark, ordering: .acquiringAndReleasing))
        )
        for mail in own.unreadMail where mail.isJob { old.post(mail) }
        own.unreadMail.removeAll { $0.isJob }
        return task
    }

    /// The actor was killed while its handler awaits. Releases the scheduling right.
    func abandonTask() {
        abandonCode(isSuspended: true)?.cancel()
        publishAbandonment(isAbandoned: true)
        header.schedule(ThreadState.current)
    }

    func publishAbandonment(isAbandoned: Bool) {
        system.publishAndPrint(
            .handlerOverdue(
                OverdueHandler(actor: path, messageType: header.pointee.runtime.messageType, isAbandoned: isAbandoned)
            )
        )
    }

    @usableFromInline var successor: ActorCell { relations?.successor?.takeUnretainedValue() ?? self }

    /// How many abandoned cells stay alive for threads that still point to their memory. To access freed memory, a
    /// thread would have to stall between two instructions while more than 64 handlers are abandoned.
    private static var abandonedKept: Int { 64 }

    /// Cleans up after abandoned code has returned, or runs the next job of its task. The caller has the scheduling
    /// right, which this releases. Always returns false.
    func attendToAbandoned() -> Bool {
        let thread = ThreadState.current
        thread.leave()
        thread.cutOff()
        let memory = header
        while memory.pointee.isAwaiting {
            for case .job(let job) in memory.takeSystemMail() { run(job) }
            if memory.pointee.isAwaiting, memory.park() { return false }
        }
        relations?.endActivities()
        failDroppedAsks()
        if hasBehavior {
            hasBehavior = false
            thread.withAskFailure(.stopped(.killed)) {
                memory.pointee.runtime.endBehavior(RunnableCell(memory), .killed)
            }
        }
        restoreStash()
        restoreSentInStart()
        factory = nil
        // From here on, this cell behaves like any actor that has ended.
        memory.pointee.markTerminated()
        hasEnded.store(true, ordering: .releasing)
        drainTerminated(sender: nil)
        relations?.successor?.release()
        Unmanaged.passUnretained(self).release()
        return false
    }
}

/// The time at which an actor's code becomes overdue. Only 32 bits, because every actor has one.
struct CodeDeadline: Equatable, AtomicRepresentable {
    /// In units of 2²⁴ ns, about 17 ms, modulo 2³². 0 means never.
    private let ticks: UInt32

    static let none = CodeDeadline(ticks: 0)
    private static let tickBits: UInt64 = 24
    /// Half the range of `ticks`, more than a year. Longer waits count as never.
    private static let longestWait = UInt64(Int32.max) << tickBits

    private init(ticks: UInt32) { self.ticks = ticks }

    /// `wait` and `now` are in nanoseconds, on the system's clock.
    init(in wait: UInt64, at now: UInt64) {
        if wait >= Self.longestWait {
            self = .none
        } else {
            ticks = max(1, UInt32(truncatingIfNeeded: (now &+ wait) >> Self.tickBits &+ 1))
        }
    }

    /// Nanoseconds from `now`, or 0 if the time has passed. Nil means never.
    func wait(at now: UInt64) -> UInt64? {
        if ticks == 0 { return nil }
        let left = Int32(bitPattern: ticks &- UInt32(truncatingIfNeeded: now >> Self.tickBits))
        return left <= 0 ? 0 : UInt64(left) << Self.tickBits
    }

    static func encodeAtomicRepresentation(_ value: consuming CodeDeadline) -> UInt32.AtomicRepresentation {
        UInt32.encodeAtomicRepresentation(value.ticks)
    }
    static func decodeAtomicRepresentation(_ storage: consuming UInt32.AtomicRepresentation) -> CodeDeadline {
        CodeDeadline(ticks: UInt32.decodeAtomicRepresentation(storage))
    }
}

/// Thrown when a start returns after it was abandoned.
struct AbandonedStart: Error {}

extension UnsafeMutablePointer where Pointee == CellHeader {
    /// Cleans up when an abandoned first start has returned, on the thread that spawned the actor.
    func finishAbandonedStart(_ frame: StartFrame, _ thread: ThreadPointer) {
        _ = pointee.cell.attend()
        thread.pointee.running.store(frame.running, ordering: .relaxed)
        frame.noteEnd(thread)
    }
}

extension StartFrame {
    /// Restores delivery if no other actor is running on the thread, since any abandoned code has then returned.
    func noteEnd(_ thread: ThreadPointer) { if outer == nil, running <= ThreadState.job { thread.restoreDelivery() } }
}

/// A handler or hook that had not returned when its actor should have ended.
public struct OverdueHandler: Sendable {
    /// The path of the handler's actor.
    public let actor: String
    /// The type of the actor's messages.
    public let messageType: Any.Type
    /// Whether the handler was abandoned, so that its actor could end or restart.
    ///
    /// If false, abandoned handlers already occupy too many threads, and the parent waits until one of them returns.
    public let isAbandoned: Bool
}

extension UInt64 {
    func addingWithoutOverflow(_ other: UInt64) -> UInt64 {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? .max : sum
    }
}
