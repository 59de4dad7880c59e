internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// What runs beside the nodes of a `SimulatedCluster`: a `RaftClient`, and the user's program.
final class SimulatedNodes<Machine: StateMachine>: Sendable {
    typealias SetUp = @Sendable (RaftNode<Machine>, ActorSystem) throws -> Void

    struct Running {
        let node: RaftNode<Machine>
        let client: RaftClient<Machine>
    }

    private let setUp: SetUp
    private let running = Mutex<[NodeID: Running]>([:])

    init(setUp: @escaping SetUp) { self.setUp = setUp }

    subscript(id: NodeID) -> Running? { running.withLock { $0[id] } }

    func started(_ node: RaftNode<Machine>, _ id: NodeID, in system: ActorSystem) throws {
        let started = Running(node: node, client: try RaftClient([node], in: system))
        running.withLock { $0[id] = started }
        try setUp(node, system)
    }

    func ended(_ id: NodeID) -> Running? { running.withLock { $0.removeValue(forKey: id) } }
}
