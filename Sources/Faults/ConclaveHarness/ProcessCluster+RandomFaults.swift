import ConclaveFaultLanguage
import RaftCore
import Synchronization

extension ProcessCluster {
    /// Injects random faults from now on, and returns at once. A repair ends each one.
    ///
    /// ```swift
    /// cluster.injectFaults(for: .seconds(4))
    /// ```
    ///
    /// Servers are killed, stopped and paused. Links are cut, slowed and closed. Most faults hit the leader, and the
    /// first one cuts it off. With ``Options/overlapsFaults``, some overlap or kill all servers. A fault lasts up
    /// to a third of `duration`, and at most 4.5 s, unless you set ``Options/faultLength``. A repair also ends your own
    /// pauses and repairs your links, but does not restart a server that you have ended.
    ///
    /// If the servers report their roles, the run fails unless they have a leader after the last repair.
    ///
    /// The seed repeats the faults, but not the timing of the processes. The time for starts and stops is added to
    /// `duration`, so wait for ``isInjectingFaults``. Faults that are left when the test ends are skipped. If no fault
    /// has happened by then, the run fails.
    ///
    /// - Parameter duration: more than a day counts as a day.
    public func injectFaults(for duration: Duration) {
        state.withLock { state in
            let plan = RandomFaults(
                for: duration.asFaultLength,
                servers: servers,
                overlaps: options.overlapsFaults,
                faultLength: options.faultLength?.asFaultLength,
                using: &state.random
            )
            state.hasCalledForRandomFaults = true
            state.runningInjections += 1
            state.injections.append(Task { await self.follow(plan) })
        }
    }

    /// Whether ``injectFaults(for:)`` has faults or repairs left, or waits for a leader after them.
    public var isInjectingFaults: Bool { state.withLock { $0.runningInjections > 0 } }

    func endInjections() async {
        let tasks = state.withLock { exchange(&$0.injections, with: []) }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    /// A test of faults that has met none must not pass.
    func checkFaultsAtEnd() throws(ProcessClusterError) {
        guard state.withLock({ $0.hasCalledForRandomFaults && $0.faultCounts.isEmpty }) else { return }
        let advice = "Keep working while `isInjectingFaults` is true, or give `injectFaults` more time"
        throw ProcessClusterError(.invalid, "the run is undecided, because it ended before any fault. \(advice)")
    }

    /// The test may have ended before its random faults, or may have disturbed the election after them.
    func checkRecoveryAtEnd() async throws {
        guard state.withLock({ $0.needsRecovery }), canElect else { return }
        try await applyRandom([.repair], number: 0)
        try await awaitRecovery()
    }

    private func follow(_ plan: RandomFaults) async {
        defer { state.withLock { $0.runningInjections -= 1 } }
        do {
            for (number, step) in plan.steps.enumerated() {
                try await Task.sleep(for: step.delay)
                try await applyRandom(step.faults, number: number / 2)
            }
            if !plan.steps.isEmpty { try await awaitRecovery() }
        } catch let error as ProcessClusterError {
            state.withLock { if $0.failure == nil { $0.failure = error } }
        } catch {
            assert(error is CancellationError, "a fault has failed with \(error)")
        }
    }

    /// - Parameter number: chooses a server if none leads. The majority may be down, or may report no roles.
    private func applyRandom(_ faults: [Fault], number: Int) async throws {
        state.withLock { $0.needsRecovery = true }
        let leader = members.leader(behind: proxy)
        let serving = members.filter(\.isServing)
        let substitute = serving.isEmpty ? servers[0] : serving[number % serving.count].id
        try await apply(faults, leader: leader ?? substitute, origin: .seed(knowsLeader: leader != nil))
    }

    /// Waits for a leader, unless other faults prevent an election.
    private func awaitRecovery() async throws {
        let outcome: Void? = try await poll(within: options.recoveryTimeout ?? options.patience) { () -> Void? in
            guard state.withLock({ $0.runningInjections <= 1 }) else { return () }
            if members.leader(behind: proxy) != nil { return state.withLock { $0.needsRecovery = false } }
            guard canElect, proxy.isHealthy, !members.contains(where: \.isPaused) else { return () }
            guard options.allowsExits else { return nil }
            // Such a server may exit because of a fault that is already repaired.
            for server in members where !server.hasProcess && !isKeptDown(server) { try spawn(server) }
            return nil
        }
        if outcome == nil { throw timeout(of: "a leader after the last repair. The cluster has not recovered") }
    }

    func isKeptDown(_ server: HarnessServer) -> Bool { state.withLock { $0.keptDown.contains(server.id) } }

    /// Whether the test has left a majority of the servers, and of the voters, that report their roles.
    var canElect: Bool { hasMajority { $0.hasReportedRole && !isKeptDown($0) } }

    /// Whether the condition holds for a majority of the servers, and of the voters.
    func hasMajority(where condition: (HarnessServer) -> Bool) -> Bool {
        let current = members.filter { !$0.isRemoved }
        return [current, current.filter(\.reports.mayVote)].allSatisfy { group in
            group.count(where: condition) > group.count / 2
        }
    }
}
