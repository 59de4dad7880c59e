internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclavePlantedBugs
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import RaftCore
internal import Synchronization

/// A cluster of real Raft servers on simulated machines, networks and disks.
final class RaftWorld<Workload: ClusterWorkload>: Sendable {
    typealias Host = SimulatedServer<Workload.Machine>

    let site: ClusterSite
    /// Nil unless the plan has a wrong clock. Other runs compare no clocks.
    let clocks: WrongClocks?
    let faultPhase: Duration
    let workload: Workload
    let nodeOptions: RaftNodeOptions
    private let hosts = Mutex<[NodeID: Host]>([:])

    convenience init(_ simulation: Simulation, _ options: RaftRunOptions) throws where Workload == RegisterWorkload {
        try self.init(simulation, options, plan: FaultPlan())
    }

    /// The caller injects the faults of `plan`.
    init(_ simulation: Simulation, _ options: RaftRunOptions, plan: FaultPlan) throws {
        var nodeOptions = options.nodeOptions(seed: simulation.seed)
        site = ClusterSite(
            simulation,
            linkTimeout: options.drawsSettings ? nodeOptions.consensus.linkTimeout : options.linkTimeout,
            faultInjection: options.faultInjection,
            wrapDisk: options.wrapDisk
        )
        faultPhase = options.faultPhase
        clocks = plan.hasWrongClocks ? WrongClocks(simulation, nodes: options.nodes) : nil
        workload = Workload(
            WorkloadSetting(
                simulation: simulation,
                options: options,
                hasFaults: !plan.steps.isEmpty,
                watch: site.watch,
                clocks: clocks
            )
        )
        Workload.configure(&nodeOptions)
        self.nodeOptions = nodeOptions
        let ids = site.withRecord { $0.found(servers: options.nodes) }
        let founders = Configuration(
            voters: ids,
            records: ids.map { MemberRecord($0, peerAddress: simulatedAddress(of: $0)) }
        )
        for (place, id) in ids.enumerated() {
            let clock = place < options.clocksPartsPerMillion.count ? options.clocksPartsPerMillion[place] : 0
            try startServer(id, founders: founders, clockPartsPerMillion: clock)
        }
    }

    var network: SimulatedNetwork { site.network }
    var watch: RaftWatch { site.watch }

    // MARK: Servers

    func startServer(_ id: NodeID, founders: Configuration, clockPartsPerMillion: Int = 0) throws {
        let incarnation = site.draw { $0.next() }
        let host = try Host(
            id,
            incarnation: incarnation,
            founders: founders,
            at: site,
            on: "server-\(id.rawValue)",
            clockPartsPerMillion: clockPartsPerMillion,
            options: nodeOptions,
            configure: { configuration in
                configuration.own = MemberRecord(id, peerAddress: simulatedAddress(of: id))
                // Commands are tiny here. Every third server treats a few of them as bulk.
                if id.rawValue.isMultiple(of: 3) { configuration.options.limits.bulkBytes = 200 }
            },
            makeMachine: { [workload] in workload.makeMachine(for: id) },
            onStart: { [workload] in try workload.started($0.server, id, in: $1) },
            onRefusal: { [weak self] in self?.refusesToStart(id, $0) }
        )
        hosts.withLock { $0[id] = host }
    }

    func host(_ id: NodeID) -> SimulatedServer<Workload.Machine>? { hosts.withLock { $0[id] } }
}

extension RaftWorld: OperatedCluster {
    var networks: [SimulatedNetwork] { [network] }

    var ids: [NodeID] { currentServers }

    var timeLeftForFaults: Duration { max(.zero, faultPhase - simulation.time) }

    var commitCount: Int { watch.counts.commits }

    var choosesVoters: Bool { false }

    func operate(_ fault: Fault) {
        if case .wrongClock(let place, let seconds) = fault {
            if let id = id(place), clocks?.shift(id, seconds: seconds) == true { countFault() }
        } else {
            passToOperators(fault)
            if case .replace = fault { planStranger() }
        }
    }

    func operatorsAllowLoss(of id: NodeID) -> Bool {
        site.withRecord { !$0.operatorTasks.contains { $0.isDemotion || $0.servers.contains(id) } }
    }

    func start(newcomer id: NodeID) throws { try startServer(id, founders: .unknown) }

    func request(_ command: AdminCommand, at id: NodeID) async -> OperatorReply? { await administrate(command, at: id) }
}
