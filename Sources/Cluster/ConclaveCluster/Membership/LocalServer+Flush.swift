import Conclave
import ConclaveClusterState

extension LocalServer {
    /// Lets a stop wait for messages to leave. Cancels `work` and returns false if that stalls.
    ///
    /// It waits for half a lease. Each rise of `progress` renews that time, up to the deadline of `DrainLimit`.
    ///
    /// - Parameter reserve: how much earlier to give up. At most half of the time counts.
    func flush(
        _ work: @escaping @Sendable () async -> Void,
        progress: @escaping @Sendable () -> UInt64,
        reserve: @escaping @Sendable () -> Nanoseconds = { 0 }
    ) async -> Bool {
        await withTaskGroup(of: Bool.self) { group in
            group.addTask {
                await work()
                return true
            }
            group.addTask {
                await self.waitForStall(of: progress, reserve: reserve)
                return false
            }
            defer { group.cancelAll() }
            return await group.next() == true
        }
    }

    private func waitForStall(of progress: () -> UInt64, reserve: () -> Nanoseconds) async {
        let deadline = DrainLimit(system.shutdownPlan, lease: times.lease, at: now).deadline ?? .max
        let longestReserve = deadline.since(now) / 2
        var end = now + times.operationTimeout
        var latest = progress()
        while now < end {
            do { try await system.clock.sleep(for: .nanoseconds(times.tick)) } catch { return }
            let previous = exchange(&latest, with: progress())
            let limit = deadline - min(reserve(), longestReserve)
            if latest > previous { end = max(end, min(now + times.operationTimeout, limit)) }
        }
    }
}
