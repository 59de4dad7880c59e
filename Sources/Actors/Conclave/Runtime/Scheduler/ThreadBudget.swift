internal import Dispatch

/// Counts the threads that handlers keep (blocked, stuck, trapped, or an actor's own) across all systems.
///
/// The limit is below that of `DispatchThreads`, so that threads are left for the workers that run.
/// At the limit, blocked workers wait for their replacement, and actors with their own thread wait for one.
package enum ThreadBudget {
    typealias Ticket = UInt64

    private struct State {
        var taken = 0
        /// The threads among `taken` that have trapped.
        var lost = 0
        /// Callers that wait for a thread, oldest first. Invariant: empty while `take` would succeed.
        var waiting = WaitingLine<@Sendable () -> Void>()

        var isExhausted: Bool { taken >= usualLimit || taken - lost >= livingLimit(afterLosing: lost) }

        mutating func take() -> Bool {
            if isExhausted { return false }
            taken += 1
            return true
        }
    }
    private static let state = Guarded(State())

    /// Leaves a worker for each processor, and 128 more for other systems and for standby threads. It shrinks in
    /// proportion if the operating system allows fewer threads.
    package static let limit = livingLimit(afterLosing: 0)
    private static var usualLimit: Int { max(32, ThreadShares.mostThreads - 128 - ActorSystem.allowedProcessors) }

    private static func livingLimit(afterLosing lost: Int) -> Int {
        max(2, usualLimit * ThreadAllowance.current.forActors(afterLosing: lost) / ThreadShares.mostThreads)
    }

    /// Reserves one thread. Returns false if none is left.
    package static func take() -> Bool {
        state.withLock { $0.take() }
    }

    /// Reserves one thread for `body`, then calls `body`: at once, or later on a Dispatch thread if it has to wait.
    ///
    /// - Returns: a ticket if `body` has to wait.
    @discardableResult
    static func whenTaken(_ body: @escaping @Sendable () -> Void) -> Ticket? {
        let ticket = state.withLock { $0.take() ? nil : $0.waiting.join(body) }
        if ticket == nil { body() }
        return ticket
    }

    /// Ends a wait. Does nothing if its turn has already come.
    static func withdraw(_ ticket: Ticket) { _ = state.withLock { $0.waiting.leave(ticket) } }

    /// Counts a thread that has trapped, even beyond the limit. If it has a reservation, it keeps that one.
    static func recordTrap(hasReservation: Bool) {
        change { state in
            if !hasReservation { state.taken += 1 }
            state.lost += 1
        }
    }

    package static func giveBack() { change { $0.taken -= 1 } }

    /// Serves the caller that has waited longest, if `body` frees a thread.
    private static func change(_ body: (inout State) -> Void) {
        let next: (@Sendable () -> Void)? = state.withLock { state in
            body(&state)
            return !state.waiting.isEmpty && state.take() ? state.waiting.popFirst() : nil
        }
        // Run `next` on another thread, because the caller may hold a lock.
        if let next { PriorityRelay.shared.submit(to: turns, next) }
    }

    private static let turns = DispatchQueue(label: "conclave.threads")

    static var isExhausted: Bool { state.withLock { $0.isExhausted } }

    package static var inUse: Int { state.withLock { $0.taken } }
}

extension DispatchScheduler {
    /// Sets the handler for the one warning of `whenThreadIsTaken`.
    func report(shortage handler: @escaping @Sendable (LogLine) -> Void) {
        lock.withLock { watch.onShortage = handler }
    }

    /// `ThreadBudget.whenTaken`, with a warning if `body` waits because of a limit of the operating system.
    @discardableResult
    func whenThreadIsTaken(_ body: @escaping @Sendable () -> Void) -> ThreadBudget.Ticket? {
        guard let ticket = ThreadBudget.whenTaken(body) else { return nil }
        guard ThreadShares.areScarce else { return ticket }
        lock.lock()
        let warn = watch.onShortage.take()
        lock.unlock()
        guard let warn else { return ticket }
        let text =
            "blocking code waits for threads: the limits of this process leave it only \(ThreadBudget.limit). "
            + "Raise `ulimit -u` or the container's limit of pids."
        let line = LogLine(.warning, text, event: "threadsLimited", ["count": "\(ThreadBudget.limit)"])
        // Not here, because the caller may be in the middle of a send.
        PriorityRelay.shared.submit(to: Self.watchQueue) { warn(line) }
        return ticket
    }
}
