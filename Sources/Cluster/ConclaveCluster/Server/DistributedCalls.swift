package import Conclave
import ConclaveClusterState

/// The remote calls that this server's distributed actors have accepted. Any thread may use it.
///
/// A stop waits for all of them together, so its time does not depend on the number of actors. A call back into this
/// server is a new call, even if a running one waits for it. Swift runs a local call without the actor system.
package final class DistributedCalls: Sendable {
    /// The call counts until this is released.
    package final class Accepted: Sendable {
        private let calls: DistributedCalls

        fileprivate init(by calls: DistributedCalls) { self.calls = calls }

        deinit {
            let waiters = calls.state.withLock { state in
                state.count -= 1
                return state.count == 0 ? exchange(&state.waiters, with: []) : []
            }
            for waiter in waiters { waiter.finish() }
        }
    }

    private struct State {
        var count = 0
        /// Nil until the server stops.
        var deadline: UInt64?
        /// They end with the last call.
        var waiters: [AsyncStream<Never>.Continuation] = []
    }

    private static let stopGrace = Nanoseconds(.seconds(5))

    private let local: LocalServer
    private let state = Guarded(State())

    init(_ local: LocalServer) { self.local = local }

    private var now: UInt64 { local.system.clock.steadyNow }

    package var count: Int { state.withLock { $0.count } }

    /// Whether a call that has waited for its actor may still begin.
    package var mayBegin: Bool { state.withLock { $0.deadline == nil } }

    /// Nil once the server stops.
    package func accept() -> Accepted? {
        state.withLock { state in
            guard state.deadline == nil else { return nil }
            state.count += 1
            return Accepted(by: self)
        }
    }

    /// Makes a shutdown drain the calls before it stops `host`, which answers them. Returns false if one has begun.
    package func drain<Message>(before host: ActorRef<Message>) -> Bool {
        local.addShutdownStep(for: ActorHandle(host)) { await self.drain() }
    }

    /// Refuses new calls, and waits for the accepted ones. All callers share the deadline of the first.
    func drain() async {
        let start = now
        let plan = local.system.shutdownPlan
        // The rest of a shutdown needs time too.
        let grace = min(Self.stopGrace.count, plan?.deadline.map { ($0 - min($0, start)) / 2 } ?? .max)
        let (answered, waiter) = AsyncStream<Never>.makeStream()
        let deadline: UInt64? = state.withLock { state in
            state.deadline = state.deadline ?? start + grace
            guard state.count > 0 else { return nil }
            state.waiters.append(waiter)
            return state.deadline
        }
        guard let deadline, deadline > start else { return }
        await withTaskGroup(of: Void.self) { [clock = local.system.clock] group in
            group.addTask { for await _ in answered {} }
            group.addTask { try? await clock.sleep(for: .nanoseconds(deadline - start)) }
            await group.next()
            group.cancelAll()
        }
    }
}
