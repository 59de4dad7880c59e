import ConclaveCluster
import ConclaveSimulation

extension ActorWorkload {
    static func plan(seed: UInt64, _ options: RaftRunOptions) -> FaultPlan {
        var random = SimulationRandom(seed: ~seed)
        let common: [FaultKind: Int] = [
            .distantLinks: 1, .busyWorkers: 1, .stop: 3, .join: 2, .remove: 2, .replace: 1, .transfer: 2, .wipe: 1,
            .failSync: 1, .failWrite: 1, .failRead: 1, .loseWrites: 1, .oldCopy: 1, .rotSnapshot: 1, .misdirectWrite: 1,
        ]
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
        return try workload.surround { try workload.play(plan, runState, options) }
    }

    func surround(_ body: () throws -> RaftRunReport) rethrows -> RaftRunReport { try body() }

    func probe(_ deployment: Deployment<Program>) async {}

    private func play(_ plan: FaultPlan, _ runState: RunState, _ options: RaftRunOptions) throws -> RaftRunReport {
        let simulation = runState.simulation
        let servers = try SimulatedActorCluster(simulation, servers: options.nodes, options: configure) { cluster in
            cluster.system.onLog { runState.record($0.text) }
            return try setUp(cluster, in: runState.process(on: cluster.id))
        }
        defer {
            // The running actors refer to the run state, and so to the simulation.
            for server in servers.servers { servers.kill(server) }
            try? simulation.advance(by: .seconds(1))
        }
        var options = options
        options.maximumDelayAfterRepair = .seconds(30)
        options.livenessBound = options.settlingBound
        options.boundsStartAtRepair = true
        // The next fault should often hit while actors move.
        options.operatorDelay = .milliseconds(5) ... .milliseconds(60)
        return try servers.run(plan, ActorLoad(self, servers, runState), options)
    }
}

/// The load of an `ActorWorkload`, and the checks of a repaired actor cluster.
///
/// Idle time is cheap, and finds little. So the load is light, with a burst just before each fault and repair.
private final class ActorLoad<Workload: ActorWorkload>: RunLoad, @unchecked Sendable {
    // SAFETY: only the task that follows the plan accesses `random`.

    private let workload: Workload
    private let deployment: Deployment<Workload.Program>
    private let runState: RunState
    private let seed: UInt64
    private var random: SimulationRandom

    private var now: Duration { runState.simulation.time }

    init(_ workload: Workload, _ servers: SimulatedActorCluster<Workload.Program>, _ runState: RunState) {
        self.workload = workload
        self.runState = runState
        deployment = Deployment(servers, runState)
        random = runState.simulation.makeRandom()
        seed = random.next()
    }

    var calls: (made: Int, answered: Int) { (runState.operationCount, runState.answerCount) }
    var trace: String { runState.journal }
    var timeline: String? { nil }

    func inject(_ fault: Fault) -> FaultOutcome { deployment.inject(fault) }

    // MARK: Load

    /// All operations start between the steps of the plan.
    func runClients() {}

    /// The plan's time stands still during bursts and checks.
    func work(before step: FaultPlan.Step, gap: Duration) async {
        await work(for: gap)
        // The load around a fault stays the same when shrinking leaves out earlier faults.
        random = SimulationRandom(seed: seed ^ UInt64(step.time / .milliseconds(1)))
        deployment.servers.compareReplicas()
        if gap > .zero { await burst() }
    }

    private func startOperation() {
        guard let server = random.pick(deployment.servers.servers.filter { deployment.servers.program(on: $0) != nil }),
            let program = deployment.servers.program(on: server)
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
        deployment.tend()
        workload.check()
    }

    // MARK: Repairs

    func waitForRecovery() async {
        await pass(.milliseconds(200))
        deployment.restartAll()
    }

    /// Leases are renewed through Raft. `verify` makes the calls.
    func isWritable() -> Bool {
        deployment.members.contains { deployment.servers.cluster(on: $0)?.status.hasMajority == true }
    }

    func probe() async {
        runState.record("everything works")
        deployment.servers.story.tell("everything works")
        deployment.servers.compareReplicas()
        await workload.probe(deployment)
    }

    func finish() { workload.check() }

    func verify() async throws {
        await waitForRecovery()
        try Unsettled.unless(!deployment.isStopping, "a server has not stopped")
        try Unsettled.unless(deployment.servers.hasStableMembers, "a server could not be added or removed")
        try runState.requireNoWaits()
        let clusters = deployment.members.compactMap(deployment.servers.cluster)
        let programs = deployment.members.compactMap(deployment.servers.program)
        try Unsettled.unless(programs.count == deployment.members.count, "a server has not started")
        for cluster in clusters {
            let status = cluster.status
            let isWhole = status.members.map(\.id) == deployment.members.sorted() && status.hasMajority
            try Unsettled.unless(isWhole && status.members.allSatisfy { $0.isActive && $0.isConnected }, "\(status)")
            for traffic in cluster.remote.traffic {
                // Only a living actor has a proxy. Each of the two services has a second address.
                let exports = deployment.servers.cluster(on: traffic.server)?.remote.exportCount ?? 0
                let isEmpty = traffic.queuedBytes == 0 && traffic.partialBytes == 0 && traffic.openReplies == 0
                try Unsettled.unless(isEmpty && traffic.proxies <= exports + 2, "\(cluster.id) still holds \(traffic)")
            }
        }
        try await workload.verify(programs)
    }
}
