internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// The store or the registers in a `ClusterLife`, with their usual clients and models.
final class RaftProgram<Workload: ClusterWorkload>: LifeProgram {
    typealias Machine = Workload.Machine

    let site: ClusterSite
    private let workload: Workload
    private let nodeOptions: RaftNodeOptions
    private let writeCount = Mutex(0)

    init(_ simulation: Simulation, _ options: RaftRunOptions) {
        var nodeOptions = options.nodeOptions(seed: simulation.seed)
        Workload.configure(&nodeOptions)
        self.nodeOptions = nodeOptions
        site = ClusterSite(
            simulation,
            linkTimeout: nodeOptions.consensus.linkTimeout,
            faultInjection: options.faultInjection
        )
        workload = Workload(
            WorkloadSetting(simulation: simulation, options: options, hasFaults: true, watch: site.watch, clocks: nil)
        )
    }

    var networks: [SimulatedNetwork] { [site.network] }
    var mostVoters: Int { .max }
    var calls: (made: Int, answered: Int) { workload.calls }

    func install(_ installation: Installation) throws -> SimulatedServer<Machine> {
        let number = installation.number
        return try SimulatedServer(
            number,
            incarnation: number.rawValue,
            founders: .unknown,
            at: site,
            on: installation.name,
            options: nodeOptions,
            installation: installation,
            configure: { _ in },
            makeMachine: { [workload] in workload.makeMachine(for: number) },
            onStart: { [workload] in try workload.started($0.server, number, in: $1) }
        )
    }

    func request(_ step: ConfigurationStep, at server: NodeID, of cluster: some FaultTarget) async -> OperatorReply? {
        await cluster.administrate(.change([step]), at: server)
    }

    func work(as client: Int, on servers: RunningServers<Machine>, _ random: SimulationRandom, until end: Duration)
        async
    {
        await workload.work(as: client, on: servers, random, until: end)
    }

    func write(on server: RaftServer<Machine>, _ number: NodeID) async -> Bool {
        let count = writeCount.withLock { count in
            count += 1
            return count
        }
        return await workload.write("alive-\(count)", on: server, number)
    }

    func finish(on servers: RunningServers<Machine>) throws { try workload.finish(on: servers) }
}
