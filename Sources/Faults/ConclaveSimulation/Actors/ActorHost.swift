internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveClusterState
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import ConclaveRemote
internal import RaftCore
internal import Synchronization

/// What the servers of a `SimulatedActorCluster` share.
struct ActorWorld<Program: Sendable>: Sendable {
    let site: ClusterSite
    /// Carries the actors' messages. `site` has Raft's network.
    let network: SimulatedNetwork
    let options: ActorClusterOptions
    let raft: RaftNodeOptions
    /// The times of day, for the timers of durable actors.
    let clocks: WrongClocks
    let surprises: Surprises?
    let setUp: @Sendable (ActorCluster) async throws -> Program
    let onReplicaChange: @Sendable () -> Void

    init(
        _ simulation: Simulation,
        _ options: ActorClusterOptions,
        _ setUp: @escaping @Sendable (ActorCluster) async throws -> Program,
        onReplicaChange: @escaping @Sendable () -> Void
    ) throws {
        var raft = try options.raftOptions()
        simulation.world.skipEmptyBatches()
        raft.scaleSnapshots(seed: simulation.seed, entries: 100, growingFrom: 40, entryBytes: 256)
        self.raft = raft
        clocks = WrongClocks(simulation, nodes: 0, start: Int64(SimulatedWorld.start / 1000))
        site = ClusterSite(simulation, linkTimeout: raft.consensus.linkTimeout)
        network = SimulatedNetwork(simulation, linkTimeout: options.remote.peerTimeout) { _ in false }
        var options = options
        // Half of the seeds decode states often, which shows the faults of a type that loses something on the way.
        if !simulation.seed.isMultiple(of: 2) { options.durable.idleTicks = 1 }
        options.durable.changeHooks { hooks in
            hooks.onDirectSend = { [weak simulation] actor in
                simulation?.fail("the durable actor \(actor) sent a message directly. Send it through its turn")
            }
            hooks.onChangingRead = { [weak simulation] actor in
                simulation?.fail("\(actor) encodes differently after receiveReadOnly. Handle that message in receive")
            }
            if hooks.recountsTable {
                hooks.onBrokenTable = { [weak simulation] in simulation?.fail("table: \($0)") }
            }
            if simulation.world.isExplored { hooks.observer = StoryObserver(world: simulation.world) }
            hooks.tableBug = .planted
            hooks.messageBug = .planted
        }
        surprises = Surprises(simulation, lease: options.lease)
        surprises?.install(in: &options.durable)
        self.options = options
        self.setUp = setUp
        self.onReplicaChange = onReplicaChange
    }

    var networks: [SimulatedNetwork] { [site.network, network] }
}

/// A simulated Raft server that starts an `ActorCluster` and the user's program each time it starts.
final class ActorHost<Program: Sendable>: Sendable {
    private struct State {
        var server: SimulatedServer<ClusterMachine>?
        /// A view of the state machine of the current start.
        var replicaView: ReplicaView?
        var cluster: ActorCluster?
        var task: Task<Void, Never>?
        var runsAlone = false
        var program: Program?
    }

    let id: NodeID
    private let world: ActorWorld<Program>
    private let mayVote: Bool
    private let installation: Installation?
    private let onCrash: @Sendable () -> Void
    private let state = Mutex(State())

    init(
        _ id: NodeID,
        founders: Configuration,
        mayVote: Bool,
        installation: Installation? = nil,
        in world: ActorWorld<Program>,
        onCrash: @escaping @Sendable () -> Void,
        onRefusal: @escaping @Sendable (any Error) -> Void
    ) throws {
        self.onCrash = onCrash
        self.mayVote = mayVote
        self.installation = installation
        self.id = id
        self.world = world
        let address = simulatedAddress(of: id)
        let server = try SimulatedServer<ClusterMachine>(
            id,
            incarnation: id.rawValue,
            founders: founders,
            at: world.site,
            on: "server-\(id.rawValue)",
            options: world.raft,
            installation: installation,
            configure: { [weak self, onChange = world.onReplicaChange] configuration in
                configuration.hooks?.onReplicaChange = onChange
                configuration.runsAlone = self?.runsAlone == true
                let address = configuration.runsAlone ? "" : address
                configuration.own = MemberRecord(id, peerAddress: address, clientAddress: address)
            },
            makeMachine: { [weak self, clocks = world.clocks, options = world.options] in
                let machine = ClusterMachine(options, clock: clocks.clock(of: id, epoch: WrongClocks.epoch))
                self?.state.withLock { $0.replicaView = machine.replicaView }
                return machine
            },
            onStart: { [weak self] _, _ in try self?.startProgram() },
            onEnd: { [weak self] in self?.endProgram() },
            onRefusal: onRefusal
        )
        // The first start ran before the server was known.
        state.withLock { $0.server = server }
        try startProgram()
    }

    var cluster: ActorCluster? { state.withLock { $0.cluster } }

    var program: Program? { state.withLock { $0.program } }

    /// Takes effect at the next start.
    var runsAlone: Bool {
        get { state.withLock { $0.runsAlone } }
        set { state.withLock { $0.runsAlone = newValue } }
    }

    /// The entries that the server knows to be committed; 0 while it is down.
    var commitCount: Int { Int(server?.running?.status.current.commitIndex.rawValue ?? 0) }

    var machine: SimulatedMachine {
        guard let machine = server?.machine else { preconditionFailure("\(id) is still starting") }
        return machine
    }

    var server: SimulatedServer<ClusterMachine>? { state.withLock { $0.server } }

    /// Returns what must live until the machine is down.
    private func endProgram() -> any Sendable {
        onCrash()
        let ended = state.withLock { ($0.cluster.take(), $0.task.take(), $0.program.take()) }
        world.network.closeConnections(of: id)
        ended.1?.cancel()
        return ended
    }

    /// Runs `body` on the server's machine. Returns nil if the server is down, or if the process or the run ends first.
    func call<Value: Sendable>(_ body: @escaping @Sendable (ActorCluster) async -> Value) async -> Value? {
        guard let cluster else { return nil }
        let result = Mutex<Value?>(nil)
        Task(executorPreference: cluster.system.taskExecutor) {
            let value = await body(cluster)
            result.withLock { $0 = value }
        }
        while self.cluster === cluster, !Task.isCancelled {
            if let value = result.withLock({ $0 }) { return value }
            await world.site.simulation.sleep(for: .milliseconds(20))
        }
        return nil
    }

    private func transport(beside raft: RaftServer<ClusterMachine>) -> any Transport {
        let wrap: SinkWrapper = { ActorLinks(sink: $0) }
        return installation?.actorTransport(over: world.network, on: machine, wrapSink: wrap)
            ?? world.network.transport(of: id, incarnation: raft.identity.incarnation, on: machine, wrapSink: wrap)
    }

    private func startProgram() throws {
        guard let raft = server?.running, let replicaView = state.withLock({ $0.replicaView }) else { return }
        var options = world.options
        options.id = raft.identity.node
        options.restoreTime = installation?.restored.map { Microseconds(count: $0.timeMicroseconds) }
        options.mayVote = mayVote
        let cluster = try ActorCluster(
            options,
            address: runsAlone ? "" : installation?.record.peerAddress ?? simulatedAddress(of: id),
            server: raft,
            replicaView: replicaView,
            transport: transport(beside: raft),
            process: world.site.draw { $0.next() },
            in: machine.system
        )
        try options.durable.hooks?.messageBug?.start(on: cluster)
        machine.server = ActorServerView(cluster, raft)
        let task = Task(executorPreference: machine.system.taskExecutor) { [weak self, setUp = world.setUp] in
            guard !Task.isCancelled else { return }
            do {
                let program = try await setUp(cluster)
                self?.state.withLock { if $0.cluster === cluster { $0.program = program } }
            } catch {
                guard let self, !Task.isCancelled, (error as? ClusterError)?.reason != .stopped else { return }
                world.site.simulation.fail("the set-up of \(id) failed: \(error)")
            }
        }
        state.withLock {
            $0.cluster = cluster
            $0.task = task
            $0.program = nil
        }
    }
}
