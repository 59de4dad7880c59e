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

    private struct State {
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
        let pool: ThreadShares.Pool? = state.withLock { state in
            if let pool = state.shares.take() { return pool }
            guard mayWait else { return state.shares.takeBeyondLimit() }
            state.waiting.append(request)
            hasWaiting.store(true, ordering: .relaxed)
            return nil
        }
        if let pool { submit(request, to: pool) }
    }

    /// Code that traps never returns, and so keeps its share.
    private static func submit(_ request: Request, to pool: ThreadShares.Pool) {
        let queue = pool == .ordinary ? request.queue : DispatchQueue(label: request.queue.label, qos: .userInitiated)
        queue.async { [code = request.code] in
            code()
            giveBack(pool)
        }
    }

    private static func giveBack(_ pool: ThreadShares.Pool) {
        let next: (request: Request, pool: ThreadShares.Pool)? = state.withLock { state in
            state.shares.giveBack(pool)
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
    package static var limit: Int { ordinaryLimit + overflowLimit }

    private var ordinary = 0
    private var overflow = 0

    var taken: Int { ordinary + overflow }

    /// Returns nil if both pools are at their limit.
    mutating func take() -> Pool? {
        if ordinary < Self.ordinaryLimit {
            ordinary += 1
            return .ordinary
        }
        guard overflow < Self.overflowLimit else { return nil }
        overflow += 1
        return .overflow
    }

    /// Uses the pool that has more threads beyond its limit.
    mutating func takeBeyondLimit() -> Pool {
        ordinary += 1
        return .ordinary
    }

    mutating func giveBack(_ pool: Pool) {
        if pool == .ordinary { ordinary -= 1 } else { overflow -= 1 }
    }
}
