package import Conclave
import ConclaveClusterState

/// The remote calls that this server's distributed actors have accepted. Any thread may use it.
///
/// A stop waits for all of them together, so its time does not depend on the number of actors.
package final class DistributedCalls: Sendable {
    /// The call counts until this is released.
    package final class Accepted: Sendable {
        private let calls: DistributedCalls

        fileprivate init(by calls: DistributedCalls) { self.calls = calls }

        deinit { calls.state.withLock { $0.count -= 1 } }
    }

    private struct State {
        var count = 0
        /// Nil until the server stops.
        var deadlines: (toBegin: UInt64, toEnd: UInt64)?
    }

    private static let stopGrace = Nanoseconds(.seconds(5))

    private let local: LocalServer
    private let state = Guarded(State())

    init(_ local: LocalServer) { self.local = local }

    private var now: UInt64 { local.system.clock.steadyNow }

    package var count: Int { state.withLock { $0.count } }

    /// Whether a call that has waited for its actor may still begin.
    package var mayBegin: Bool { state.withLock { $0.deadlines }.map { now < $0.toBegin } ?? true }

    /// Nil once the server stops.
    package func accept() -> Accepted? {
        state.withLock { state in
            guard state.deadlines == nil else { return nil }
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
        let deadline = state.withLock { state in
            let own = (toBegin: plan?.isAfterMail == true ? start + grace / 2 : 0, toEnd: start + grace)
            let deadlines = state.deadlines ?? own
            state.deadlines = deadlines
            return deadlines.toEnd
        }
        while count > 0, now < deadline {
            do { try await local.system.clock.sleep(for: .milliseconds(10)) } catch { return }
        }
    }
}
