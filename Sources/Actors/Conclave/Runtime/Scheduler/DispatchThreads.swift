internal import Dispatch
internal import Synchronization

/// Gives threads of Dispatch to all code that runs actors, and limits how many all systems use together.
///
/// Each piece of code is a work item on a serial queue. Internals/Runtime.md explains the queues and the limits.
package enum DispatchThreads {
    private struct Request {
        let queue: DispatchQueue
        let code: @Sendable () -> Void
    }

    /// A work item that runs one request after another.
    ///
    /// Dispatch starts a thread for each item that finds none asleep, even if a returning thread then takes that item.
    /// Short items would therefore exceed a low limit of threads, however few of them run at a time.
    private final class Carrier: @unchecked Sendable {
        // SAFETY: another thread sets `code` only while the carrier is in `State.idle`, and then signals.
        var code: (@Sendable () -> Void)?
        let wakeUp = DispatchSemaphore(value: 0)

        func run() { repeat { code.take()?() } while awaitCode() }

        /// Returns false if no request comes within `Linger.milliseconds`.
        private func awaitCode() -> Bool {
            let hasCode = state.withLock { state in
                code = state.waiting.popFirst()?.code
                hasWaiting.store(!state.waiting.isEmpty, ordering: .relaxed)
                if code == nil { state.idle.append(self) }
                return code != nil
            }
            if hasCode || wakeUp.wait(timeout: .now() + .milliseconds(Linger.milliseconds)) == .success { return true }
            let isWoken = state.withLock { state in
                state.idle.removeAll { $0 === self }
                return code != nil
            }
            if isWoken { wakeUp.wait() }
            return isWoken
        }
    }

    private struct State {
        /// Empty unless threads are scarce. Each keeps its share.
        var idle: [Carrier] = []
        var shares = ThreadShares()
        /// Oldest first. Invariant: empty while a share is free.
        var waiting = Ring<Request>()
    }
    private static let state = Guarded(State())
    /// A copy of `!waiting.isEmpty`. Relaxed: a hint, which workers read again after each batch.
    private static let hasWaiting = Atomic(false)

    /// Whether code waits for a thread. Code that could run for long must then return, and call `run` again.
    static var areWanted: Bool { hasWaiting.load(ordering: .relaxed) }

    package static var inUse: Int { state.withLock { $0.shares.taken } }

    /// Runs `code` on `queue`, or on a queue like it in the overflow pool. At the limit, `code` waits for its turn.
    ///
    /// - Parameters:
    ///   - queue: a serial queue of the default quality of service, which runs nothing else for long.
    ///   - mayWait: false exceeds the limit instead.
    static func run(on queue: DispatchQueue, mayWait: Bool = true, _ code: @escaping @Sendable () -> Void) {
        let request = Request(queue: queue, code: code)
        var woken: Carrier?
        let pool: ThreadShares.Pool? = state.withLock { state in
            woken = state.idle.popLast()
            woken?.code = code
            if woken != nil { return nil }
            if let pool = state.shares.take() { return pool }
            guard mayWait else { return state.shares.takeBeyondLimit() }
            state.waiting.append(request)
            hasWaiting.store(true, ordering: .relaxed)
            return nil
        }
        woken?.wakeUp.signal()
        if let pool { submit(request, to: pool) }
    }

    /// Code that traps never returns: see `recordTrap`.
    private static func submit(_ request: Request, to pool: ThreadShares.Pool) {
        var request = request
        if ThreadShares.areScarce {
            let carrier = Carrier()
            carrier.code = request.code
            request = Request(queue: DispatchQueue(label: "conclave.carrier"), code: carrier.run)
        }
        let queue = pool == .ordinary ? request.queue : DispatchQueue(label: request.queue.label, qos: .userInitiated)
        PriorityRelay.shared.submit(to: queue) { [code = request.code] in
            code()
            changeShares { $0.giveBack(pool) }
        }
    }

    /// Called for each thread that has trapped.
    static func recordTrap() { changeShares { $0.recordTrap() } }

    /// Starts the code that has waited longest, if `change` frees a share.
    private static func changeShares(_ change: (inout ThreadShares) -> Void) {
        let next: (request: Request, pool: ThreadShares.Pool)? = state.withLock { state in
            change(&state.shares)
            guard !state.waiting.isEmpty, let free = state.shares.take(), let request = state.waiting.popFirst() else {
                return nil
            }
            hasWaiting.store(!state.waiting.isEmpty, ordering: .relaxed)
            return (request, free)
        }
        if let next { submit(next.request, to: next.pool) }
    }
}

/// Counts the threads that actors use in each of Dispatch's pools. A pure value.
///
/// On Linux, the serial queues of one quality of service share a pool of 255 threads. On macOS, all queues share 512.
package struct ThreadShares {
    enum Pool {
        /// The default quality of service. The host's serial queues use it too, and on Linux so does the main actor.
        case ordinary
        /// The quality of service `userInitiated`. On Linux, the timers of all systems use it too.
        case overflow
    }

    static var ordinaryLimit: Int { 128 }
    static var overflowLimit: Int { 224 }
    static var mostThreads: Int { ordinaryLimit + overflowLimit }

    /// The limit before any trap.
    package static let limit = ThreadAllowance.current.forActors(afterLosing: 0)

    static var areScarce: Bool { limit < mostThreads }

    private var ordinary = 0
    private var overflow = 0
    /// The threads among `taken` that have trapped. They stay in their pools.
    private var lost = 0

    var taken: Int { ordinary + overflow }

    /// Returns nil at the limit.
    mutating func take() -> Pool? {
        guard taken < Self.mostThreads, taken - lost < ThreadAllowance.current.forActors(afterLosing: lost) else {
            return nil
        }
        if ordinary < Self.ordinaryLimit {
            ordinary += 1
            return .ordinary
        }
        overflow += 1
        return .overflow
    }

    /// Takes an ordinary thread even at our limit. On Linux, that pool has 127 spare threads, and the other only 31.
    mutating func takeBeyondLimit() -> Pool {
        ordinary += 1
        return .ordinary
    }

    mutating func recordTrap() { lost += 1 }

    mutating func giveBack(_ pool: Pool) {
        if pool == .ordinary { ordinary -= 1 } else { overflow -= 1 }
    }
}
