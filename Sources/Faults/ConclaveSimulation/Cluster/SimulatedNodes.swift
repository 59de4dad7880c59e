internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Runs the servers of a `SimulatedCluster` as a program does: each in a `RaftNode`, with a `RaftClient` beside it.
final class SimulatedNodes<Machine: StateMachine>: Sendable {
    typealias SetUp = @Sendable (RaftNode<Machine>, ActorSystem) throws -> Void

    struct Running {
        let node: RaftNode<Machine>
        let client: RaftClient<Machine>
    }

    /// The time of day at which a simulation begins, in microseconds since 1970.
    private static var epoch: Int64 { 30 * 86_400_000_000 }

    private let setUp: SetUp
    private let clocks: WrongClocks
    private let delays: SnapshotDelays
    private let running = Mutex<[NodeID: Running]>([:])

    init(_ simulation: Simulation, setUp: @escaping SetUp) {
        self.setUp = setUp
        clocks = WrongClocks(simulation, nodes: 0)
        delays = SnapshotDelays(simulation.makeRandom())
    }

    subscript(id: NodeID) -> Running? { running.withLock { $0[id] } }

    /// See `SimulatedServer.Owner`.
    func start(
        _ configuration: RaftServerConfiguration,
        in system: ActorSystem,
        _ assemble: (RaftServerConfiguration, AgreedClock?) throws -> RaftServer<Machine>
    ) throws -> RaftServer<Machine> {
        var configuration = configuration
        configuration.own = MemberRecord(configuration.id)
        configuration.snapshotDelay = { [delays] in delays.next() }
        let clock = clocks.clock(of: configuration.id, epoch: Self.epoch)
        let node = try RaftNode(simulated: configuration, clock: clock, in: system) { try assemble($0, clock) }
        let started = Running(node: node, client: try RaftClient([node], in: system))
        running.withLock { $0[configuration.id] = started }
        return node.server
    }

    /// Starts the program's own actors.
    func started(_ id: NodeID, in system: ActorSystem) throws {
        if let node = self[id]?.node { try setUp(node, system) }
    }

    func ended(_ id: NodeID) -> Running? { running.withLock { $0.removeValue(forKey: id) } }
}
