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
            complaint: "\(SimulationError.notRepeatable)",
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
        do {
            return try PlantedBug.planting(options.faultInjection.bugAtSite) {
                try options.workload.run(simulation, options.plan ?? plan(seed: seed, options), options)
            }
        } catch let failure as RaftRunFailure {
            throw failure
        } catch {
            var kind = RaftRunFailure.Kind.broken
            var complaint = "\(error)"
            if case SimulationError.violation(let violation) = error {
                kind = .correctness
                complaint = violation
            }
            throw RaftRunFailure(
                kind: kind,
                seed: seed,
                complaint: complaint,
                time: simulation.time,
                trace: simulation.trace.withOlderNotes
            )
        }
    }

    package static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan {
        options.workload.plan(seed: seed, options)
    }
}

extension ClusterWorkload {
    package static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan {
        var random = SimulationRandom(seed: ~seed)
        let nodes = (1...options.nodes).map { NodeID(UInt64($0)) }
        var knobs = FaultKnobs(options.profile, using: &random)
        // Leases need clocks within the promised drift. `options.clocksPartsPerMillion` sets their rates instead.
        if options.leaseDriftPercent != nil {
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
        try ClusterRun<Self>(simulation, plan, options).run()
    }
}

private struct ClusterRun<Workload: ClusterWorkload>: Sendable {
    private let options: RaftRunOptions
    private let simulation: Simulation
    private let world: RaftWorld<Workload>
    private let plan: FaultPlan

    private var seed: UInt64 { simulation.seed }
    private var workload: Workload { world.workload }
    private var servers: RunningServers<Workload.Machine> {
        RunningServers(ids: { [world] in world.ids }, server: { [world] in world.server($0) })
    }

    init(_ simulation: Simulation, _ plan: FaultPlan, _ options: RaftRunOptions) throws {
        self.options = options
        self.simulation = simulation
        self.plan = plan
        world = try RaftWorld(simulation, options, plan: plan)
        if options.tellsStory { world.site.story.begin() }
    }

    func run() throws -> RaftRunReport {
        do { return try live() } catch SimulationError.violation(let complaint) where options.traceCapacity > 0 {
            // With a trace, the clients' history up to the failure is useful, too.
            throw failure(.correctness, complaint, timeline: workload.timeline)
        }
    }

    private func live() throws -> RaftRunReport {
        let clientRandoms = (0..<options.clients).map { _ in simulation.makeRandom() }
        let operatorRandom = simulation.makeRandom()
        let end = simulation.time + options.faultPhase
        try simulation.run(deadline: options.faultPhase + RaftRunOptions.overtime) {
            await withTaskGroup { group in
                for (client, random) in clientRandoms.enumerated() {
                    group.addTask { await workload.work(as: client, on: servers, random, until: end) }
                }
                group.addTask { await FaultDriver(in: simulation.world, for: options.faultPhase).run(faults) }
                group.addTask {
                    var random = operatorRandom
                    while simulation.time < end {
                        await simulation.sleep(for: .milliseconds(Int64.random(in: 50...500, using: &random)))
                        await world.continueOperatorTask(&random)
                    }
                }
                if let pause = options.transfersWithin {
                    let random = simulation.makeRandom()
                    group.addTask { await handOver(random, within: pause, until: end) }
                }
            }
        }
        tellLogs()
        world.site.story.tell("> the clients stop, and all faults are repaired")
        try checkLiveness()
        tellLogs()
        do { try workload.finish(on: servers) } catch let error as WorkloadFailure {
            throw failure(error.kind, error.complaint, timeline: error.timeline)
        }
        if world.nodeOptions.consensus.waitsForLeader { try checkHeldRequests() }
        let calls = workload.calls
        let counts = world.counts
        return RaftRunReport(
            seed: seed,
            signature: simulation.signature,
            virtualTime: simulation.time,
            operations: calls.made,
            answered: calls.answered,
            commits: counts.commits,
            elections: counts.elections,
            faults: counts.faults,
            refusals: world.network.refusalCount,
            replacements: world.replacements,
            swaps: world.swaps,
            demotions: world.demotions,
            repairs: world.repairs,
            misdirections: world.misdirections,
            rottenSnapshots: world.rottenSnapshots,
            replacedSnapshots: world.replacedSnapshots,
            skipped: world.site.story.skipped,
            story: world.site.story.lines
        )
    }

    private func failure(
        _ kind: RaftRunFailure.Kind,
        _ complaint: String,
        timeline: String? = nil
    ) -> RaftRunFailure {
        RaftRunFailure(
            kind: kind,
            seed: seed,
            complaint: complaint,
            time: simulation.time,
            trace: simulation.trace.withOlderNotes,
            timeline: timeline
        )
    }

    // MARK: Faults

    private func handOver(_ random: SimulationRandom, within pause: Duration, until end: Duration) async {
        var random = random
        while simulation.time < end {
            await simulation.sleep(for: .nanoseconds(Int64.random(in: 1...Int64(pause.nanoseconds), using: &random)))
            let target = world.ids.randomElement(using: &random)
            guard let server = world.server(world.ids.randomElement(using: &random) ?? world.ids[0]) else { continue }
            await withCheckedContinuation { continuation in
                server.administrate(.transferLeadership(to: target), AdminCompletion { _ in continuation.resume() })
            }
        }
    }

    private var faults: ClusterFaults {
        ClusterFaults(plan, from: SimulatedWorld.start) { step in
            // The trace names each fault as a scenario file does.
            simulation.note("fault: \(step.fault)")
            tellLogs()
            world.site.story.note(world.attempt(step.fault).outcome, of: step)
            return nil
        }
    }

    private func tellLogs() {
        func log(of id: NodeID) -> String {
            let status = world.server(id)?.status.current
            let state = status.map { "\($0.commitIndex.rawValue) of \($0.lastIndex.rawValue)" }
            return "server-\(id.rawValue) \(state ?? "is down")"
        }
        world.site.story.tell("committed entries: " + world.ids.map(log).joined(separator: ", "))
    }

    // MARK: Checking

    /// Repairs all faults, then requires a write, log repairs and operator tasks to finish in time.
    private func checkLiveness() throws {
        world.heal()
        let end = simulation.time + options.livenessBound
        let isLive = try simulation.run {
            var number = 0
            while simulation.time < end {
                for id in world.ids {
                    guard let server = world.server(id) else { continue }
                    number += 1
                    if await workload.write("alive-\(number)", on: server, id) { return true }
                    await simulation.sleep(for: .milliseconds(20))
                }
                // All servers may be about to restart.
                await simulation.sleep(for: .milliseconds(20))
            }
            return false
        }
        if !isLive {
            throw failure(
                .liveness,
                "no write was acknowledged within \(options.livenessBound) after the faults healed"
            )
        }
        let random = simulation.makeRandom()
        let settled = simulation.time + options.settlingBound
        try simulation.run {
            var random = random
            while simulation.time < settled, !world.areOperatorsDone || !world.quarantined.isEmpty {
                await world.continueOperatorTask(&random)
                await simulation.sleep(for: .milliseconds(100))
            }
        }
        if !world.areOperatorsDone {
            throw failure(.liveness, "operators were not done within \(options.settlingBound) after the faults healed")
        }
        if let server = world.quarantined.first {
            throw failure(.liveness, "server \(server) was not repaired within \(options.settlingBound)")
        }
        try checkCatchingUp()
        if options.profile.hasNetworkFaults, seed.isMultiple(of: 2) { try checkProgressAtDistance() }
    }

    /// Every server must answer a read and a write over the longest links that the default times allow.
    private func checkProgressAtDistance() throws {
        world.site.story.tell("> a last check: all links get a round trip of 200 ms")
        world.network.setFaults(.distant)
        defer { world.network.setFaults(NetworkFaults()) }
        let end = simulation.time + options.livenessBound * 2
        let failing: NodeID? = try simulation.run {
            var waiting = world.ids
            var number = 0
            while let id = waiting.first, simulation.time < end {
                number += 1
                if let server = world.server(id), await confirmsRead(server),
                    await workload.write("distant-\(number)", on: server, id)
                {
                    waiting.removeFirst()
                } else {
                    await simulation.sleep(for: .milliseconds(100))
                }
            }
            return waiting.first
        }
        if let failing {
            throw failure(.liveness, "server \(failing) did not answer a read and a write at a round trip of 200 ms")
        }
        // The last commit index is still on its way to the followers.
        try simulation.advance(by: .milliseconds(300))
    }

    /// A server that has just started knows no leader. It must hold a read and a write until it does.
    private func checkHeldRequests() throws {
        let losses = world.site.withRecord { $0.losses }
        let intact = world.places.filter { !losses.contains($0) }
        guard let id = intact.first(where: { world.server($0)?.status.current.role == .follower }) else { return }
        world.site.story.tell("> a last check: \(world.name(id)) restarts, and gets requests at once")
        world.crash(id, losesPower: false, isFault: false)
        world.launch(id)
        let isAnswered = try simulation.run {
            guard let server = world.server(id) else { return false }
            async let isWritten = workload.write("held", on: server, id)
            let isRead = await confirmsRead(server)
            return await isWritten && isRead
        }
        if !isAnswered {
            throw failure(.liveness, "server \(id) did not answer a read and a write within its wait for a leader")
        }
    }

    private func confirmsRead(_ server: RaftServer<Workload.Machine>) async -> Bool {
        await withCheckedContinuation { continuation in
            server.read(ReadBarrier { continuation.resume(returning: (try? $0.get()) != nil) })
        }
    }

    /// Every server must catch up, not only a majority (rule P17).
    private func checkCatchingUp() throws {
        let servers = world.ids
        let goal = servers.compactMap { world.server($0)?.status.current.commitIndex }.max() ?? .zero
        @Sendable func isBehind(_ id: NodeID) -> Bool {
            world.server(id).map { $0.status.current.appliedIndex < goal } ?? true
        }
        let end = simulation.time + options.livenessBound
        try simulation.run {
            while simulation.time < end, servers.contains(where: isBehind) {
                await simulation.sleep(for: .milliseconds(50))
            }
        }
        guard let server = servers.first(where: isBehind) else { return }
        let progress =
            world.server(server).map {
                let status = $0.status.current
                return "applied up to \(status.appliedIndex), log up to \(status.lastIndex)"
            } ?? "not running"
        throw failure(
            .liveness,
            "server \(server) did not catch up with \(goal) within \(options.livenessBound): \(progress)"
        )
    }
}
