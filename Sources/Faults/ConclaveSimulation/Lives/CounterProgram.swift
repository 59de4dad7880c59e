internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// An actor cluster in a `ClusterLife`: durable counters, and a singleton whose tokens must rise.
final class CounterProgram: LifeProgram {
    typealias Machine = ClusterMachine

    struct Counter: DurableBehavior {
        enum Message: Codable, Sendable { case add(Reply<Int>) }

        static let kind = "counter"
        var count = 0

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
            guard case .add(let reply) = message else { return }
            count += 1
            reply(count)
        }
    }

    private struct Singleton: Behavior {
        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
    }

    private static let keyCount = 4

    private let world: ActorWorld<Void>
    private let timeout: Duration
    private let hosts = Mutex<[NodeID: ActorHost<Void>]>([:])
    private let checkers = Mutex(Array(repeating: CounterChecker(), count: CounterProgram.keyCount))

    /// `timeout` applies to each ask. `hostMore` runs at each start of a server.
    init(
        _ simulation: Simulation,
        timeout: Duration = .seconds(1),
        hostMore: @escaping @Sendable (ActorCluster) throws -> Void = { _ in }
    ) throws {
        self.timeout = timeout
        let lastToken = Mutex<UInt64>(0)
        let fail: @Sendable (String) -> Void = { [weak simulation] in simulation?.fail($0) }
        let setUp: @Sendable (ActorCluster) async throws -> Void = { cluster in
            try hostMore(cluster)
            _ = try cluster.host(Counter.self)
            _ = try cluster.singleton("singleton") { token in
                let last = lastToken.withLock { exchange(&$0, with: token) }
                if token <= last { fail("tokens rise: a singleton starts with the token \(token) after \(last)") }
                return Singleton()
            }
        }
        world = try ActorWorld(simulation, ActorClusterOptions(directory: "", isNewCluster: false), setUp) {}
    }

    var site: ClusterSite { world.site }
    var networks: [SimulatedNetwork] { world.networks }
    var mostVoters: Int { 5 }

    var calls: (made: Int, answered: Int) {
        checkers.withLock { $0 }.reduce((0, 0)) { ($0.0 + $1.callCount, $0.1 + $1.answers.count) }
    }

    func host(_ server: NodeID) -> ActorHost<Void>? { hosts.withLock { $0[server] } }

    func install(_ installation: Installation) throws -> SimulatedServer<Machine> {
        let host = try ActorHost(
            installation.number,
            founders: .unknown,
            mayVote: true,
            installation: installation,
            in: world,
            onCrash: {},
            onRefusal: { [weak site] in site?.simulation.fail("server \(installation.number) cannot restart: \($0)") }
        )
        hosts.withLock { $0[host.id] = host }
        guard let server = host.server else { preconditionFailure("\(installation.name) has not started") }
        return server
    }

    func request(_ step: ConfigurationStep, at server: NodeID, of cluster: some FaultTarget) async -> OperatorReply? {
        await host(server)?.request(step)
    }

    func work(as client: Int, on servers: RunningServers<Machine>, _ random: SimulationRandom, until end: Duration)
        async
    {
        var random = random
        while site.simulation.time < end {
            await site.simulation.sleep(for: (.milliseconds(1) ... .milliseconds(100)).draw(&random))
            guard let server = servers.pick(using: &random)?.id else { continue }
            _ = await add(to: Int.random(in: 0..<Self.keyCount, using: &random), through: server)
        }
    }

    /// The keys have different owners, and all must answer.
    func write(on server: RaftServer<Machine>, _ number: NodeID) async -> Bool {
        for key in 0..<Self.keyCount where await !add(to: key, through: number) { return false }
        return true
    }

    /// `add` has checked each answer.
    func finish(on servers: RunningServers<Machine>) {}

    private func add(to key: Int, through server: NodeID) async -> Bool {
        guard let host = host(server) else { return false }
        let floor = checkers.withLock { $0[key].willCall() }
        let answer = await host.call { [timeout] cluster -> Int? in
            try? await cluster.host(Counter.self).ask("\(key)", timeout: timeout) { .add($0) }
        }
        guard case let count?? = answer else { return false }
        if let violation = checkers.withLock({ $0[key].answered(count, floor: floor) }) {
            site.simulation.fail(violation)
        }
        return true
    }
}
