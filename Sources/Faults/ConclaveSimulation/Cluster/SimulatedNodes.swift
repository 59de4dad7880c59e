internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// What runs beside the nodes of a `SimulatedCluster`: a `RaftClient`, and the user's program.
final class SimulatedNodes<Machine: StateMachine>: Sendable {
    typealias SetUp = @Sendable (RaftNode<Machine>, ActorSystem) throws -> Void

    typealias Program = @Sendable (RaftNode<Machine>, ActorSystem) throws -> any Sendable

    struct Running {
        let node: RaftNode<Machine>
        let client: RaftClient<Machine>
        let system: ActorSystem
        /// The results of `programs`, by their numbers.
        var results: [Int: any Sendable] = [:]
    }

    private let setUp: SetUp
    private let programs = Mutex<[Program]>([])
    private let running = Mutex<[NodeID: Running]>([:])

    init(setUp: @escaping SetUp) { self.setUp = setUp }

    subscript(id: NodeID) -> Running? { running.withLock { $0[id] } }

    func started(_ node: RaftNode<Machine>, _ id: NodeID, in system: ActorSystem) throws {
        let started = Running(node: node, client: try RaftClient([node], in: system), system: system)
        running.withLock { $0[id] = started }
        try setUp(node, system)
        for number in programs.withLock({ $0.indices }) { try start(number, on: id) }
    }

    /// Starts a program on the running nodes, and at each later start. Returns its number.
    func add(_ program: @escaping Program) throws -> Int {
        let number = programs.withLock { programs in
            programs.append(program)
            return programs.count - 1
        }
        for id in running.withLock({ $0.keys.sorted() }) { try start(number, on: id) }
        return number
    }

    private func start(_ number: Int, on id: NodeID) throws {
        guard let started = self[id] else { return }
        let program = programs.withLock { $0[number] }
        let result = try program(started.node, started.system)
        running.withLock { $0[id]?.results[number] = result }
    }

    func ended(_ id: NodeID) -> Running? { running.withLock { $0.removeValue(forKey: id) } }
}
