// An actor's monitors learn of its end before its server has freed its names. A successor waits for that.

import Conclave
import ConclaveClusterState
import ConclaveRemote
import RaftCore

extension ActorCluster {
    private enum Holder { case alive, ended, unknown }

    /// Waits while the name's actor has ended or may have. Returns false if it lives, or if the time is over.
    ///
    /// - Throws: `CancellationError`; `ClusterError` with `stopped`.
    func becomesFree(_ name: ClusterName, within timeout: Duration) async throws -> Bool {
        let start = system.clock.now
        let tick = Duration.nanoseconds(local.times.tick)
        var waited: Duration { start.duration(to: system.clock.now) }
        var backoff = Backoff(minimum: .milliseconds(2), maximum: tick)
        while waited < timeout {
            let answer: ClusterAnswer
            do {
                answer = try await query(.name(name.bytes), timeout: max(timeout - waited, .zero))
            } catch let error as ClusterError where error.reason != .stopped {
                return false
            }
            guard case .bound(let binding) = answer else { return true }
            switch await holder(of: binding, timeout: max(min(timeout - waited, tick * 10), .zero)) {
            case .alive: return false
            case .unknown where waited >= .nanoseconds(local.times.succession): return false
            case .unknown, .ended: break
            }
            let pause = backoff.next()
            guard waited + pause < timeout else { break }
            do { try await system.clock.sleep(for: pause) } catch { throw callError(timedOut: false) }
        }
        return false
    }

    private func holder(of binding: NameBinding, timeout: Duration) async -> Holder {
        guard let address = RemoteAddress(stored: binding.address),
            replica.view.content.ownership.membership(epoch: binding.epoch)?.phase != .suspended,
            localStatus.reaches(address.server, process: address.process)
        else { return .unknown }
        do {
            let inbox = remote.inbox(at: address.server)
            return try await inbox.ask(timeout: timeout) { .isAlive(address, $0) } ? .alive : .ended
        } catch {
            return .unknown
        }
    }
}
