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

    struct State {
        var hosts: [NodeID: Host] = [:]
        /// Removed servers, which do not start again.
        var retired: Set<NodeID> = []
        /// The server in each place of a fault plan.
        var places: [NodeID] = []
        /// Servers that operators have started and that have no place yet.
        var newcomers: [NodeID] = []
        var hasStranger = false
        var lastID: UInt64
        var operatorTasks: [OperatorTask] = []
        var unawareOfLoss: Set<NodeID> = []
        var copies: [NodeID: MemoryDisk] = [:]
        var mustRefuseToStart: Set<NodeID> = []
        var replacements = 0
        var swaps = 0
        var demotions = 0
        var repairs = 0
        var misdirections = 0
        var rottenSnapshots = 0
        var replacedSnapshots = 0
    }

    let site: ClusterSite
    /// Nil unless the plan has a wrong clock. Other runs compare no clocks.
    let clocks: WrongClocks?
    let faultPhase: Duration
    let workload: Workload
    let nodeOptions: RaftNodeOptions
    private let state: Mutex<State>

    convenience init(_ simulation: Simulation, _ options: RaftRunOptions) throws where Workload == RegisterWorkload {
        try self.init(simulation, options, plan: FaultPlan())
    }

    /// The caller injects the faults of `plan`.
    init(_ simulation: Simulation, _ options: RaftRunOptions, plan: FaultPlan) throws {
        site = ClusterSite(
            simulation,
            linkPatience: options.linkPatience,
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
        var nodeOptions = RaftNodeOptions.simulated
        nodeOptions.leaseReadDriftPercent = options.leaseDriftPercent
        nodeOptions.scaleSnapshots(seed: simulation.seed, entries: 40, growingFrom: 10, entryBytes: 4)
        Workload.configure(&nodeOptions)
        self.nodeOptions = nodeOptions
        let ids = (1...options.nodes).map { NodeID(UInt64($0)) }
        let founders = Configuration(
            voters: ids,
            records: ids.map { MemberRecord($0, peerAddress: Self.address(of: $0)) }
        )
        state = Mutex(State(places: ids, lastID: UInt64(options.nodes)))
        for (place, id) in ids.enumerated() {
            let clock = place < options.clocksPartsPerMillion.count ? options.clocksPartsPerMillion[place] : 0
            try startServer(id, founders: founders, clockPartsPerMillion: clock)
        }
    }

    var network: SimulatedNetwork { site.network }
    var watch: RaftWatch { site.watch }

    /// `body` must be short and must not call a server.
    func withState<Result: Sendable>(_ body: (inout State) -> sending Result) -> Result { state.withLock(body) }

    /// A dummy address for the member's record. The simulated network finds servers by id.
    static func address(of id: NodeID) -> String { "127.0.0.1:\(10_000 + id.rawValue % 50_000)" }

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
            configure: { [weak self] configuration in
                configuration.own = MemberRecord(id, peerAddress: Self.address(of: id))
                // Commands are tiny here. Every third server treats a few of them as bulk.
                if id.rawValue.isMultiple(of: 3) { configuration.options.limits.bulkBytes = 200 }
                configuration.onEvent = { [weak self] in self?.count($0) }
            },
            makeMachine: { [workload] in workload.makeMachine(for: id) },
            onStart: { [workload] in try workload.started($0.server, id, in: $1) },
            onRefusal: { [weak self] in self?.refusesToStart(id, $0) }
        )
        withState { $0.hosts[id] = host }
    }

    func host(_ id: NodeID) -> SimulatedServer<Workload.Machine>? { withState { $0.hosts[id] } }

    var ids: [NodeID] { withState { $0.places + $0.newcomers } }

    // MARK: Crashes and restarts

    /// Restarts a server that is down, as soon as its disk allows it.
    func launch(_ id: NodeID) {
        guard let host = host(id), !withState({ $0.retired.contains(id) }) else { return }
        host.launch()
    }

    private func count(_ event: RaftEvent) {
        withState { state in
            switch event {
            case .quarantineOver: state.repairs += 1
            case .snapshotDamaged: state.replacedSnapshots += 1
            default: break
            }
        }
    }

    // MARK: Observing

    var replacements: Int { withState { $0.replacements } }
    var swaps: Int { withState { $0.swaps } }
    var demotions: Int { withState { $0.demotions } }
    var repairs: Int { withState { $0.repairs } }
    var rottenSnapshots: Int { withState { $0.rottenSnapshots } }
    var replacedSnapshots: Int { withState { $0.replacedSnapshots } }
    var misdirections: Int { withState { $0.misdirections } }

    var counts: (commits: Int, elections: Int, faults: Int) {
        let counts = watch.counts
        return (counts.commits, counts.elections, site.withRecord { $0.count } + network.faultCount)
    }
}
