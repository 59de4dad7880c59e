import ConclaveCluster
import ConclaveSimulation

extension ActorWorkload {
    static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan {
        var random = SimulationRandom(seed: ~seed)
        let common: [FaultKind: Int] = [.distantLinks: 1, .busyWorkers: 1, .stop: 3, .join: 2, .remove: 2]
        let weights = [common, ownFaults].reduce(FaultKind.survivable) { $0.merging($1, uniquingKeysWith: +) }
        let lease = ActorClusterOptions(directory: "", isNewCluster: false).lease
        var knobs = FaultKnobs(weights.filter { $0.key.isIn(options.profile) }, lease: lease, using: &random)
        knobs.hasChecks = true
        // No clock is behind: a leader that has seen no majority of the clocks agree since its start takes the earliest
        // one. Timers and request ids from that time end early.
        if ownFaults[.wrongClock] != nil { knobs.clockShiftsSeconds = [0, 0, 1, 60, 86_400] }
        let places = (1...kind.placeCount(founders: options.nodes)).map { NodeID(UInt64($0)) }
        return FaultPlan(knobs, nodes: places, until: options.faultPhase, using: &random)
    }

    static func run(_ simulation: Simulation, _ plan: FaultPlan, _ options: RaftRunOptions) throws -> RaftRunReport {
        let runState = RunState(simulation)
        let workload = Self(runState)
        do { return try workload.surround { try workload.play(plan, runState, options) } } catch {
            let (kind, complaint): (RaftRunFailure.Kind, String) =
                switch error {
                case SimulationError.violation(let complaint): (.correctness, complaint)
                case let unsettled as Unsettled: (.liveness, "after the repair: \(unsettled)")
                default: (.broken, "\(error)")
                }
            let seed = simulation.seed
            let time = simulation.time
            throw RaftRunFailure(kind: kind, seed: seed, complaint: complaint, time: time, trace: runState.journal)
        }
    }

    func surround(_ body: () throws -> RaftRunReport) rethrows -> RaftRunReport { try body() }

    func probe(_ person: Operator<Program>) async {}

    private func play(_ plan: FaultPlan, _ runState: RunState, _ options: RaftRunOptions) throws -> RaftRunReport {
        let simulation = runState.simulation
        let servers = try SimulatedActorCluster(simulation, servers: options.nodes, options: configure) { cluster in
            cluster.system.onLog { runState.note($0.text) }
            return try setUp(cluster, in: runState.process(on: cluster.id))
        }
        if options.tellsStory { servers.story.begin() }
        defer {
            // The running actors refer to the run state, and so to the simulation.
            for server in servers.servers { servers.kill(server) }
            try? simulation.advance(by: .seconds(1))
        }
        // Each check adds to the plan's time.
        let faults = try simulation.run(deadline: options.faultPhase + .seconds(3_600 + 60 * plan.steps.count)) {
            try await Rounds(self, servers, runState).run(plan, for: options.faultPhase)
        }
        return servers.report(operations: runState.operationCount, faults: faults)
    }
}

/// Follows a plan under load. After each of its checks, and at its end, everything must work again.
///
/// Idle time is cheap, and finds little. So the load is light, with a burst just before each fault and repair.
private final class Rounds<Workload: ActorWorkload> {
    /// How long the cluster may take to recover. It includes the timeouts of the calls that are still open.
    private static var recoveryBound: Duration { .seconds(60) }

    private let workload: Workload
    private let person: Operator<Workload.Program>
    private let runState: RunState
    private var random: SimulationRandom

    private var now: Duration { runState.simulation.time }

    init(_ workload: Workload, _ servers: SimulatedActorCluster<Workload.Program>, _ runState: RunState) {
        self.workload = workload
        self.runState = runState
        person = Operator(servers, runState)
        random = runState.simulation.makeRandom()
    }

    /// Returns the number of faults that had an effect.
    func run(_ plan: FaultPlan, for duration: Duration) async throws -> Int {
        if Workload.startUpTime > .zero { await pass(Workload.startUpTime) }
        let last = FaultPlan.Step(time: max(duration, plan.steps.last?.time ?? .zero), fault: .check)
        let seed = random.next()
        let steps = plan.steps + [last]
        let world = runState.simulation.world
        let faults = ClusterFaults(FaultPlan(steps), from: world.now) { [person] step in
            person.servers.story.note(try person.inject(step.fault), of: step)
            return nil
        }
        // The plan's time stands still during bursts and checks.
        try await FaultDriver(in: world, for: last.time).run(faults) { fault in
            let time = steps[fault.number].time
            let previous = steps[..<fault.number].last
            if previous?.fault == .check { try await recover() }
            let gap = time - (previous?.time ?? .zero)
            await work(for: gap)
            // The load around a fault stays the same when shrinking leaves out earlier faults.
            random = SimulationRandom(seed: seed ^ UInt64(time / .milliseconds(1)))
            person.servers.compareReplicas()
            if gap > .zero { await burst() }
        }
        try await recover()
        return person.faultCount
    }

    // MARK: Load

    private func startOperation() {
        guard let server = random.pick(person.servers.servers.filter { person.servers.program(on: $0) != nil }),
            let program = person.servers.program(on: server)
        else { return }
        workload.work(on: program, &random)
    }

    /// Starts operations that are at various steps when it returns.
    private func burst() async {
        for _ in 0..<random.number(2...8) {
            startOperation()
            await pass(.microseconds(random.number(0...2_500)))
        }
    }

    private func work(for duration: Duration) async {
        let end = now + duration
        while now < end {
            startOperation()
            await pass(min(random.milliseconds(1...500), end - now))
        }
    }

    private func pass(_ duration: Duration) async {
        await runState.simulation.sleep(for: duration)
        person.tend()
        workload.check()
    }

    // MARK: Repairs

    private func recover() async throws {
        let deadline = now + Self.recoveryBound
        while true {
            await pass(.milliseconds(400))
            do {
                try await verify()
                runState.note("everything works")
                person.servers.story.tell("everything works")
                person.servers.compareReplicas()
                return await workload.probe(person)
            } catch {
                guard now < deadline else { throw Unsettled(description: "\(error)") }
            }
            person.restartAll()
        }
    }

    private func verify() async throws {
        try person.requireIdle()
        try runState.requireNoWaits()
        let clusters = person.members.compactMap(person.servers.cluster)
        let programs = person.members.compactMap(person.servers.program)
        try Unsettled.unless(programs.count == person.members.count, "a server has not started")
        for cluster in clusters {
            let status = cluster.status
            let isWhole = status.members.map(\.id) == person.members && status.hasMajority
            try Unsettled.unless(isWhole && status.members.allSatisfy { $0.isActive && $0.isConnected }, "\(status)")
            for traffic in cluster.remote.traffic {
                // Only a living actor has a proxy. Each of the two services has a second address.
                let exports = person.servers.cluster(on: traffic.server)?.remote.exportCount ?? 0
                let isEmpty = traffic.queuedBytes == 0 && traffic.partialBytes == 0 && traffic.openReplies == 0
                try Unsettled.unless(isEmpty && traffic.proxies <= exports + 2, "\(cluster.id) still holds \(traffic)")
            }
        }
        try await workload.verify(programs)
    }
}
