import ConclaveCluster
import ConclaveSimulation
import Synchronization
import Testing

/// Records when instances of the singleton start and end, and what they receive.
final class CounterLedger: Sendable {
    struct Content {
        var starts: [(server: NodeID, token: UInt64)] = []
        var alive = 0
        /// How often an instance started while another one lived.
        var overlaps = 0
        var numbers: [Int] = []
        var lines: [String] = []
    }

    let content = Mutex(Content())

    var now: Content { content.withLock { $0 } }
}

struct LedgerCounter: Behavior {
    enum Message: Codable, Sendable {
        case add(Int)
        case measure([UInt8])
        case token(Reply<UInt64>)
        case end
        case fail
    }

    struct Failure: Error {}

    /// Lives as long as the behaviour, even if that is killed.
    private final class Life {
        let ledger: CounterLedger

        init(_ ledger: CounterLedger) { self.ledger = ledger }

        deinit { ledger.content.withLock { $0.alive -= 1 } }
    }

    private let token: UInt64
    private let life: Life

    init(token: UInt64 = 0, on server: NodeID = NodeID(0), _ ledger: CounterLedger = CounterLedger()) {
        self.token = token
        life = Life(ledger)
        ledger.content.withLock {
            $0.starts.append((server, token))
            $0.overlaps += $0.alive
            $0.alive += 1
        }
    }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .add(let number): life.ledger.content.withLock { $0.numbers.append(number) }
        case .measure(let bytes): life.ledger.content.withLock { $0.numbers.append(bytes.count) }
        case .token(let reply): reply(token)
        case .end: context.stop()
        case .fail: throw Failure()
        }
    }
}

/// A simulated cluster on which every server offers the singleton "counter".
struct CounterCluster: Sendable {
    typealias Counter = ActorRef<LedgerCounter.Message>

    let simulation: Simulation
    let servers: SimulatedActorCluster<Counter>
    let ledger = CounterLedger()

    /// Returns when the singleton runs and all servers are connected.
    init(seed: UInt64 = 1, servers count: Int = 3, options: (inout ActorClusterOptions) -> Void = { _ in }) throws {
        try self.init(Simulation(seed: seed), servers: count, options: options)
    }

    init(_ simulation: Simulation, servers count: Int = 3, options: (inout ActorClusterOptions) -> Void = { _ in })
        throws
    {
        self.simulation = simulation
        servers = try SimulatedActorCluster(simulation, servers: count, options: options) { [ledger] cluster in
            let id = cluster.id
            cluster.system.onLog(from: .info) { line in ledger.content.withLock { $0.lines.append(line.text) } }
            return try cluster.singleton("counter") { LedgerCounter(token: $0, on: id, ledger) }
        }
        try wait(.seconds(120)) { ledger.now.alive == 1 && isSettled }
    }

    var isSettled: Bool {
        servers.servers.compactMap(servers.cluster).map(\.status).allSatisfy { status in
            status.members.count > 0 && status.members.allSatisfy { $0.isActive && $0.isConnected }
        }
    }

    var host: NodeID { ledger.now.starts.last?.server ?? NodeID(0) }
    var token: UInt64 { ledger.now.starts.last?.token ?? 0 }

    func others(than server: NodeID) -> [NodeID] { servers.servers.filter { $0 != server } }

    func cluster(_ server: NodeID) throws -> ActorCluster { try #require(servers.cluster(on: server)) }

    func router(_ server: NodeID) throws -> Counter { try #require(servers.program(on: server)) }

    func askToken(through server: NodeID, timeout: Duration = .seconds(5)) throws -> UInt64 {
        let router = try router(server)
        return try simulation.run { try await router.ask(timeout: timeout) { .token($0) } }
    }

    func spawn(on server: NodeID) throws -> Counter {
        try cluster(server).system.spawn { LedgerCounter(token: server.rawValue) }
    }

    @discardableResult
    func register(_ name: String, on server: NodeID) throws -> (actor: Counter, token: UInt64) {
        let cluster = try cluster(server)
        let actor = try spawn(on: server)
        return (actor, try simulation.run { try await cluster.register(actor, as: name) })
    }

    /// The number of the server whose actor answers under this name.
    func owner(of name: String, from server: NodeID) throws -> UInt64 {
        let cluster = try cluster(server)
        return try simulation.run { try await cluster.find(name, of: LedgerCounter.Message.self).ask { .token($0) } }
    }

    /// Runs until `condition` holds, for at most this much virtual time.
    func wait(_ limit: Duration, at location: SourceLocation = #_sourceLocation, _ condition: () throws -> Bool) throws
    {
        let end = simulation.time + limit
        while try !condition(), simulation.time < end { try simulation.advance(by: .milliseconds(50)) }
        let holds = try condition()
        try #require(holds, "seed \(simulation.seed): \(ledger.now.lines.suffix(12))", sourceLocation: location)
    }

    func expectOneAtATime(at location: SourceLocation = #_sourceLocation) {
        let content = ledger.now
        let tokens = ledger.now.starts.map(\.token)
        #expect(content.overlaps == 0, "seed \(simulation.seed)", sourceLocation: location)
        #expect(content.alive == 1, "seed \(simulation.seed)", sourceLocation: location)
        #expect(tokens == Set(tokens).sorted(), "seed \(simulation.seed)", sourceLocation: location)
    }
}

/// The reason of the `ClusterError` that `body` throws.
func clusterFailure<Value>(_ body: () throws -> Value) -> ClusterError.Reason? {
    do { _ = try body() } catch { return (error as? ClusterError)?.reason }
    return nil
}
