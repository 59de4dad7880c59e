internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore

/// Follows a plan under load, on any kind of cluster. After each `check`, and at the end, everything must work again.
struct ClusterRun<Cluster: OperatedCluster, Load: RunLoad>: Sendable {
    let cluster: Cluster
    let load: Load
    let options: RaftRunOptions

    private var simulation: Simulation { cluster.simulation }
    private var story: RunStory { cluster.site.story }

    func run(_ plan: FaultPlan) throws(RaftRunFailure) -> RaftRunReport {
        if options.tellsStory { story.begin() }
        // Each check adds to the plan's time.
        let deadline = options.faultPhase + RaftRunOptions.overtime * (2 + plan.steps.count { $0.fault == .check })
        let random = simulation.makeRandom()
        let hasServedClients: Bool
        do {
            hasServedClients = try simulation.run(deadline: deadline) {
                try await withThrowingTaskGroup(of: Void.self) { operators in
                    operators.addTask { await operate(random) }
                    defer { operators.cancelAll() }
                    return try await follow(plan)
                }
            }
            try load.finish()
            if let failure = simulation.lateFailure { throw failure }
        } catch {
            var failure = RaftRunFailure(error, in: simulation, trace: load.trace)
            // With a trace, the clients' history up to the failure is useful, too.
            if failure.kind == .correctness, options.traceCapacity > 0 {
                failure.timeline = failure.timeline ?? load.timeline
            }
            throw failure
        }
        return report(on: plan, hasServedClients: hasServedClients)
    }

    /// - Returns: whether an operation was answered before the last repair.
    private func follow(_ plan: FaultPlan) async throws -> Bool {
        async let clients: Void = load.runClients()
        var time = Duration.zero
        for step in plan.steps {
            await load.work(before: step, gap: step.time - time)
            time = step.time
            // The trace names each fault as a scenario file does.
            simulation.note("fault: \(step.fault)")
            tellLogs()
            story.record(load.inject(step.fault), of: step)
            if step.fault == .check { try await recover() }
        }
        let end = max(options.faultPhase, time)
        await load.work(before: FaultPlan.Step(time: end, fault: .check), gap: end - time)
        let hasServedClients = load.calls.answered > 0
        // Clients may be waiting for a paused server.
        endLongDelays()
        await clients
        tellLogs()
        story.tell("> the clients stop, and all faults are repaired")
        try await recover()
        tellLogs()
        return hasServedClients
    }

    private func operate(_ random: SimulationRandom) async {
        var random = random
        while !Task.isCancelled {
            await cluster.continueOperatorTask(&random)
            await simulation.sleep(for: options.operatorDelay.draw(&random))
        }
    }

    private func tellLogs() {
        func log(of id: NodeID) -> String {
            let status = cluster.server(id)?.status.current
            let state = status.map { "\($0.commitIndex.rawValue) of \($0.lastIndex.rawValue)" }
            return "server-\(id.rawValue) \(state ?? "is down")"
        }
        story.tell("committed entries: " + cluster.currentServers.map(log).joined(separator: ", "))
    }

    // MARK: Recovery

    private var remainingDelay: Duration {
        cluster.networks.map(\.remainingDelay).reduce(simulation.remainingMachineDelay, max)
    }

    /// A plan can delay a frame or a server for a day, and waiting that long would take too much real time.
    private func endLongDelays() {
        guard remainingDelay > options.maximumDelayAfterRepair else { return }
        story.tell("> the remaining delays of links, disks and servers end early")
        simulation.endMachineDelays()
        for network in cluster.networks { network.endDelays() }
        cluster.heal()
    }

    /// Repairs all faults. Then a write, operator tasks, log repairs and the load's checks must succeed in time.
    private func recover() async throws {
        endLongDelays()
        cluster.heal()
        let repair = simulation.time
        // A fault lasts until all that it has delayed is released.
        let faultsEnd = repair + remainingDelay
        func deadline(_ bound: Duration) -> Duration {
            (options.boundsStartAtRepair ? repair : max(faultsEnd, simulation.time)) + bound
        }
        let soon = options.livenessBound
        let later = options.settlingBound
        try await require(by: deadline(soon)) {
            await load.isWritable() ? nil : "no write was acknowledged within \(soon) after the faults healed"
        }
        try await require(by: deadline(later)) {
            guard cluster.areOperatorsDone else {
                return "operators were not done within \(later) after the faults healed"
            }
            let damaged = cluster.quarantined.first ?? cluster.site.withRecord { $0.unawareOfLoss.min() }
            return damaged.map { "server \($0) was not repaired within \(later)" }
        }
        let goal = cluster.places.compactMap { cluster.server($0)?.status.current.commitIndex }.max() ?? .zero
        try await require(by: deadline(soon)) { lag(behind: goal) }
        try await require(by: deadline(later)) {
            do { try await load.verify() } catch { return "after the repair: \(error)" }
            return nil
        }
        try await load.probe()
    }

    /// Repeats a check until it returns no finding.
    private func require(by end: Duration, _ check: () async -> String?) async throws(Unsettled) {
        while let finding = await check() {
            try Unsettled.unless(simulation.time < end, finding)
            await load.waitForRecovery()
        }
    }

    /// Every server must catch up, not only a majority (rule P17).
    private func lag(behind goal: LogIndex) -> String? {
        for id in cluster.places {
            let status = cluster.server(id)?.status.current
            if let status, status.appliedIndex >= goal { continue }
            let progress = status.map { "applied up to \($0.appliedIndex), log up to \($0.lastIndex)" } ?? "not running"
            return "server \(id) did not catch up with \(goal) within \(options.livenessBound): \(progress)"
        }
        return nil
    }

    private func lateSteps(of plan: FaultPlan) -> [FaultPlan.Step] {
        // The load of an actor cluster continues until the last step.
        if options.workload.kind.isActorCluster { return [] }
        let skipped = Set(story.skipped.map(\.step))
        return plan.steps.filter { step in
            switch step.fault {
            case .heal, .healLinks, .repair, .restart, .resume, .freeDisk: false
            default: step.time >= options.faultPhase && !skipped.contains(step)
            }
        }
    }

    private func report(on plan: FaultPlan, hasServedClients: Bool) -> RaftRunReport {
        let site = cluster.site
        let record = site.withRecord { $0 }
        let calls = load.calls
        return RaftRunReport(
            seed: simulation.seed,
            signature: simulation.signature,
            virtualTime: simulation.time,
            operations: calls.made,
            answered: calls.answered,
            commits: cluster.commitCount,
            elections: site.watch.counts.elections,
            faults: record.count + site.network.faultCount,
            refusals: site.network.refusalCount,
            replacements: record.replacements,
            swaps: record.swaps,
            demotions: record.demotions,
            repairs: record.repairedLogs,
            misdirections: record.misdirections,
            rottenSnapshots: record.rottenSnapshots,
            replacedSnapshots: record.replacedSnapshots,
            faultCounts: story.faultCounts,
            skipped: story.skipped,
            lateSteps: lateSteps(of: plan),
            hasServedClients: hasServedClients,
            story: story.lines
        )
    }
}

extension RaftRunFailure {
    init(_ error: any Error, in simulation: Simulation, trace: String) {
        self.init(kind: .broken, seed: simulation.seed, violation: "\(error)", time: simulation.time, trace: trace)
        switch error {
        case SimulationError.violation(let text):
            kind = .correctness
            violation = text
        case let failure as WorkloadFailure:
            kind = failure.kind
            violation = failure.violation
            timeline = failure.timeline
        case is Unsettled: kind = .liveness
        default: break
        }
    }
}
