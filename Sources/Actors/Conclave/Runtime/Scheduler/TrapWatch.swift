internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

extension TrapSignal: CustomStringConvertible {
    /// The signal's name.
    public var description: String { ProcessSignal(number).trapName ?? "signal \(number)" }
}

/// Receives the traps of a system's threads. Isolates nothing without a limit, or on platforms other than Linux.
final class TrapWatch: @unchecked Sendable {
    // SAFETY: the domain's traps are only taken on `queue`. The domain is freed with the source, at the end of the
    // scheduler. `source` is set before the first trap can happen.
    private let domain: TrapDomain?
    private var source: (any DispatchSourceRead)?
    /// Shared with the search for overdue code, which must not run while a trapped thread is given up.
    private let queue = DispatchScheduler.watchQueue
    /// How many traps the program has asked to survive.
    let wanted: Int

    init(_ isolation: TrapIsolation) {
        let total = ThreadAllowance.current.forTraps
        if isolation != .off, Platform.hasTrapIsolation {
            _ = HandlerTask.mark  // `blameTrap` must not be the first to use it
            domain = TrapDomain(limit: isolation.limit, total: total) {
                $0?.assumingMemoryBound(to: ThreadState.self).blameTrap() == true
            }
        } else {
            domain = nil
        }
        wanted = isolation.limit
    }

    var areSurvived: Bool { domain != nil }

    /// Calls `handler` for each thread that trapped. Such a thread never runs again.
    func begin(_ handler: @escaping @Sendable (ThreadPointer, IncarnationPointer, TrapSignal) -> Void) {
        guard let domain else { return }
        let source = DispatchSource.makeReadSource(fileDescriptor: domain.descriptor.rawValue, queue: queue)
        source.setEventHandler {
            domain.takeTraps { trap in
                guard let state = trap.threadState, let actor = IncarnationPointer(bitPattern: trap.actor) else {
                    preconditionFailure("a trap without a thread or an actor")
                }
                handler(
                    state.assumingMemoryBound(to: ThreadState.self),
                    actor,
                    TrapSignal(number: trap.signal.rawValue)
                )
            }
        }
        // The reference to `self` keeps the source alive until `end`.
        source.setCancelHandler { self.domain?.destroy() }
        self.source = source
        source.activate()
    }

    /// Called when the system has no thread left that could trap.
    func end() {
        source?.cancel()
        source = nil
    }

    /// Runs `body` with trap isolation.
    func isolate(_ body: () -> Void) {
        guard let domain else { return body() }
        domain.isolate(body)
    }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Called in the signal handler of this thread, which runs an actor or a job. Returns whether the trap belongs to
    /// an actor. Allocates nothing, and waits for no other code of the library.
    fileprivate func blameTrap() -> Bool {
        // Relaxed: this thread has stored the value.
        let hasActor = pointee.running.load(ordering: .relaxed) != ThreadState.job
        if hasActor, pointee.job.executor == nil { return true }
        let owner = hasActor ? pointee.job.executor?.takeUnretainedValue() : nil
        // The first job of a hook, and an immediate task, run above the frames of the code that has started them.
        let isNested = pointee.current?.pointee.isAwaiting == true
        let culprit: HandlerExecutor? =
            if isNested || withUnsafeCurrentTask(body: { $0 == nil }) {
                owner ?? pointee.spawns.innermost?.pointee.spawner?.takeUnretainedValue() ?? jobExecutor
            } else {
                HandlerTask.current?.executor ?? (HandlerTask.inherited?.executor === jobExecutor ? jobExecutor : nil)
            }
        guard let culprit, culprit.header.pointee.cell.realScheduler({ $0.traps.areSurvived }) == true else {
            return false
        }
        pointee.job.trappedExecutor = .passUnretained(culprit)
        return true
    }

    /// Fails the actor whose task has trapped on this thread. If the job was another actor's, that actor continues.
    fileprivate func loseJob(of culprit: HandlerExecutor, _ signal: TrapSignal) {
        let turn = pointee.job.turn
        if let turn, runsJob(of: culprit) {
            return turn.loseThread(self, .failed(ActorTrap.trapped(signal)), isFirstStart: false)
        }
        culprit.header.pointee.cell.handlerLock.release(self)
        culprit.trapSignal.store(signal.number, ordering: .relaxed)
        culprit.header.post(.endBatch)  // any system mail wakes it
        turn?.continueWithoutJob()
    }
}

extension DispatchScheduler {
    /// Takes over the scheduling right from a thread that trapped, and frees its worker slot, if any, for another
    /// thread.
    func handleTrap(_ thread: ThreadPointer, _ incarnation: IncarnationPointer, _ signal: TrapSignal) {
        lock.lock()
        visitors += 1
        ThreadBudget.recordTrap(hasReservation: thread.pointee.role.isInBudget)
        if let slot = workerSlots.first(where: { $0.thread == thread }) {
            updateWorkerStates { $0.lose(slot.index) }
            handOnPolling()
            slot.thread = nil
            slot.worker.pointee.needsCheckIn.store(false, ordering: .relaxed)
            slot.worker.pointee.swiftActorCaller.store(nil, ordering: .relaxed)
            shareItems(of: slot.worker)
        } else {
            updateWorkerStates { $0.endOwnThread(UInt(bitPattern: thread)) }
        }
        lock.unlock()
        DispatchThreads.recordTrap()
        let reason = ExitReason.failed(ActorTrap.trapped(signal))
        // Fail the actors that the handler was starting, innermost first.
        var start = thread.pointee.spawns.innermost
        while let frame = start {
            frame.pointee.incarnation.loseThread(thread, reason, isFirstStart: true)
            start = frame.pointee.outer
        }
        // The search for overdue code must find nothing on this thread.
        thread.pointee.running.store(0, ordering: .relaxed)
        thread.pointee.runsCode.store(false, ordering: .relaxed)
        if let culprit = thread.pointee.job.trappedExecutor {
            thread.loseJob(of: culprit.takeUnretainedValue(), signal)
        } else {
            incarnation.loseThread(thread, reason, isFirstStart: false)
        }
        notifyOfWork()
        visitorLeft()
    }
}
