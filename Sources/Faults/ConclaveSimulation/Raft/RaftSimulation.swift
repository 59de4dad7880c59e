internal import Conclave
package import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclavePlantedBugs
internal import ConclaveRaft
internal import RaftCore

/// Runs one seed in three phases: runs clients under faults, repairs the faults and checks for progress, then checks
/// the clients' history.
package enum RaftSimulation {
    /// Seeds divisible by this use one message per batch, so that actors interleave more.
    package static let oneMessageSeeds: UInt64 = 4

    /// Runs a seed; twice if `options.isRepeated`.
    ///
    /// - Throws: `RaftRunFailure`.
    package static func run(
        seed: UInt64,
        _ options: RaftRunOptions = RaftRunOptions()
    ) throws(RaftRunFailure) -> RaftRunReport {
        let report = try runOnce(seed: seed, options)
        guard options.isRepeated else { return report }
        let again: UInt64?
        do { again = try runOnce(seed: seed, options).signature } catch { again = nil }
        if again == report.signature { return report }
        throw RaftRunFailure(
            kind: .broken,
            seed: seed,
            violation: "\(SimulationError.notRepeatable)",
            time: report.virtualTime,
            trace: ""
        )
    }

    private static func runOnce(seed: UInt64, _ options: RaftRunOptions) throws(RaftRunFailure) -> RaftRunReport {
        var configuration = Simulation.Configuration()
        configuration.traceCapacity = options.traceCapacity
        // A cluster's actors do part of their work at the end of a batch, so short batches matter more there.
        let period = options.workload.kind.isActorCluster ? 2 : oneMessageSeeds
        configuration.messagesPerBatch = seed.isMultiple(of: period) ? 1 : 16
        let simulation = Simulation(seed: seed, configuration)
        // Workloads make actors fail and set messages aside on purpose. Their own checkers judge the effects.
        simulation.allowFailures()
        do {
            return try PlantedBug.planting(options.faultInjection.bugAtSite) {
                if options.profile.isLife { return try runLife(simulation, options) }
                return try options.workload.run(simulation, options.plan ?? plan(seed: seed, options), options)
            }
        } catch let failure as RaftRunFailure {
            throw failure
        } catch {
            throw RaftRunFailure(error, in: simulation, trace: simulation.trace.withOlderNotes)
        }
    }

    private static func runLife(_ simulation: Simulation, _ options: RaftRunOptions) throws -> RaftRunReport {
        func run<Workload: ClusterWorkload>(_: Workload.Type) throws -> RaftRunReport {
            try ClusterLife(RaftProgram<Workload>(simulation, options), options).run()
        }
        if options.profile == .deploy { return try Deployments(simulation, options).run() }
        if options.profile == .overload { return try Overloads(simulation, options).run() }
        if let workload = options.workload as? any ClusterWorkload.Type { return try run(workload) }
        let timeout = Duration.seconds(options.profile == .slow ? 5 : 1)
        return try ClusterLife(CounterProgram(simulation, timeout: timeout), options).run()
    }

    package static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan {
        options.profile.isLife ? FaultPlan() : options.workload.plan(seed: seed, options)
    }
}

extension ClusterWorkload {
    package static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan {
        var random = SimulationRandom(seed: ~seed)
        let nodes = (1...options.nodes).map { NodeID(UInt64($0)) }
        var knobs = FaultKnobs(options.profile, using: &random)
        // Leases need clocks within the promised drift. `options.clocksPartsPerMillion` sets their rates instead.
        if options.nodeOptions(seed: seed).leaseReadDriftPercent != nil {
            knobs.weights[.clockRate] = 0
            knobs.weights[.clockJump] = 0
        }
        var plan = FaultPlan(knobs, nodes: nodes, until: options.faultPhase, using: &random)
        // A generator of its own, so that a shorter run stays a prefix of a longer one.
        random = SimulationRandom(seed: ~seed &+ 1 << 40)
        if options.hasWrongClocks, options.profile.hasNetworkFaults, Bool.random(using: &random) {
            plan.addWrongClocks(nodes: nodes, until: options.faultPhase, using: &random)
        }
        random = SimulationRandom(seed: ~seed &+ 2 << 40)
        if options.profile.hasNetworkFaults, Int.random(in: 0..<4, using: &random) == 0 {
            plan.addSlowness(nodes: nodes, until: options.faultPhase, using: &random)
        }
        return plan
    }

    package static func run(
        _ simulation: Simulation,
        _ plan: FaultPlan,
        _ options: RaftRunOptions
    ) throws -> RaftRunReport {
        let world = try RaftWorld<Self>(simulation, options, plan: plan)
        return try ClusterRun(cluster: world, load: RaftLoad(world, options), options: options).run(plan)
    }
}
