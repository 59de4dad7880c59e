internal import ConclavePlatform
internal import Dispatch
internal import Synchronization

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Darwin)
    internal import Darwin
#endif

extension TrapSignal: CustomStringConvertible {
    /// The signal's name.
    public var description: String {
        switch number {
        case SIGILL: "SIGILL"
        case SIGTRAP: "SIGTRAP"
        case SIGSEGV: "SIGSEGV"
        case SIGBUS: "SIGBUS"
        case SIGFPE: "SIGFPE"
        default: "signal \(number)"
        }
    }
}

/// Receives the traps of a system's threads. Isolates nothing without a limit, or on platforms other than Linux.
final class TrapWatch: @unchecked Sendable {
    #if os(Linux)
        // SAFETY: the domain's entries are only taken on `queue`. The domain is freed with the source, at the end of
        // the scheduler. `source` is set before the first trap can happen.
        private let domain: OpaquePointer?
        private var source: (any DispatchSourceRead)?
        /// Shared with the search for overdue code, which must not run while a trapped thread is given up.
        private let queue = DispatchScheduler.watchQueue

        init(_ isolation: TrapIsolation) {
            domain = isolation.limit > 0 ? conclave_trap_domain_create(Int32(isolation.limit)) : nil
            precondition(domain != nil || isolation.limit <= 0, "no memory or descriptor for trap isolation")
        }

        var areSurvived: Bool { domain != nil }

        /// Calls `handler` for each thread that trapped. Such a thread never runs again.
        func begin(_ handler: @escaping @Sendable (ThreadPointer, IncarnationPointer, TrapSignal) -> Void) {
            guard let domain else { return }
            let descriptor = conclave_trap_domain_descriptor(domain)
            let source = DispatchSource.makeReadSource(fileDescriptor: descriptor, queue: queue)
            source.setEventHandler { [self] in
                conclave_eventfd_clear(descriptor)
                var trap = conclave_trap()
                while conclave_trap_domain_take(self.domain, &trap) != 0 {
                    guard let state = trap.thread_state, let actor = IncarnationPointer(bitPattern: UInt(trap.actor))
                    else {
                        preconditionFailure("a trap without a thread or an actor")
                    }
                    handler(state.assumingMemoryBound(to: ThreadState.self), actor, TrapSignal(number: trap.signal))
                }
            }
            source.setCancelHandler { [self] in conclave_trap_domain_destroy(self.domain) }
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
            precondition(conclave_trap_domain_enter(domain) != 0, "no memory for a signal stack")
            body()
            conclave_trap_domain_leave()
        }
    #else
        init(_ isolation: TrapIsolation) {}
        var areSurvived: Bool { false }
        func begin(_ handler: @escaping @Sendable (ThreadPointer, IncarnationPointer, TrapSignal) -> Void) {}
        func end() {}
        func isolate(_ body: () -> Void) { body() }
    #endif
}

extension DispatchScheduler {
    /// Takes over the scheduling right from a thread that trapped, and frees its seat, if any, for another thread.
    func handleTrap(_ thread: ThreadPointer, _ incarnation: IncarnationPointer, _ signal: TrapSignal) {
        lock.lock()
        visitors += 1
        // The thread is lost forever. If it has a reservation, it keeps that one.
        if !thread.pointee.role.isInBudget { ThreadBudget.takeBeyondLimit() }
        if let seat = seats.first(where: { $0.thread == thread }) {
            updateSeating { $0.lose(seat.index) }
            handOnPolling()
            seat.thread = nil
            seat.worker.pointee.needsCheckIn.store(false, ordering: .relaxed)
            shareItems(of: seat.worker)
        } else {
            updateSeating { $0.endOwnThread(UInt(bitPattern: thread)) }
        }
        lock.unlock()
        let reason = ExitReason.failed(ActorTrap.trapped(signal))
        // Fail the actors that the handler was starting, innermost first.
        var start = thread.pointee.spawns.innermost
        while let frame = start {
            frame.pointee.incarnation.loseThread(reason, isFirstStart: true)
            start = frame.pointee.outer
        }
        // The search for overdue code must find nothing on this thread.
        thread.pointee.running.store(0, ordering: .relaxed)
        thread.pointee.runsCode.store(false, ordering: .relaxed)
        incarnation.loseThread(reason, isFirstStart: false)
        notifyOfWork()
        visitorLeft()
    }
}
