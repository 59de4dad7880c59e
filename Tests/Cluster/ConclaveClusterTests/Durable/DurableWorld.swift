import ConclaveSimulation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// A durable actor that does what its message says.
struct Journal: DurableBehavior {
    static let kind = "journal"

    enum Step: Codable, Sendable {
        case append(Int)
        case send([Step], to: String)
        case start(String, milliseconds: Int, repeats: Bool, [Step])
        case cancel(String)
        case pad(bytes: Int)
        case failUnlessItHas(Int)
        case notify(String)
        case hook(String)
        case delete
    }

    struct Message: Codable {
        var steps: [Step]
        var reply: Reply<[Int]>?
    }

    struct Refusal: Error {}

    /// What `hook` calls, by name.
    static let hooks = Mutex<[String: @Sendable () -> Void]>([:])

    var entries: [Int] = []
    var padding: [UInt8]?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        for step in message.steps {
            switch step {
            case .append(let number): entries.append(number)
            case .send(let steps, let key): try turn.send(Message(steps: steps), to: Self.self, key: key)
            case .start(let name, let time, true, let steps):
                try turn.startTimer(name, every: .milliseconds(time), send: Message(steps: steps))
            case .start(let name, let time, false, let steps):
                try turn.startTimer(name, after: .milliseconds(time), send: Message(steps: steps))
            case .cancel(let name): try turn.cancelTimer(name)
            case .pad(let bytes): padding = Array(repeating: 0, count: bytes)
            case .failUnlessItHas(let number): if !entries.contains(number) { throw Refusal() }
            case .notify(let name):
                try turn.send(LedgerCounter.Message.add(1), toName: name)
                try turn.send(LedgerCounter.Message.add(2), toGroup: name)
                try turn.send(LedgerCounter.Message.add(3), toSingleton: name)
            case .hook(let name): Self.hooks.withLock { $0[name] }?()
            case .delete: turn.delete()
            }
        }
        message.reply?(entries)
    }
}

/// A simulated cluster on which every server hosts `Journal`.
struct DurableWorld: Sendable {
    typealias Journals = ActorRef<KeyedMessage<String, Journal.Message>>

    let simulation: Simulation
    let servers: SimulatedActorCluster<Journals>
    let ledger = CounterLedger()

    /// Returns when all servers own shards.
    init(seed: UInt64 = 1, servers count: Int = 3, options: (inout ActorClusterOptions) -> Void = { _ in }) throws {
        simulation = Simulation(seed: seed)
        simulation.allowFailures { _, error in "\(error)".contains("Refusal") }
        servers = try SimulatedActorCluster(simulation, servers: count, options: options) { [ledger] cluster in
            cluster.system.onLog(from: .warning) { line in ledger.content.withLock { $0.lines.append(line.text) } }
            return try cluster.host(Journal.self)
        }
        try settle()
    }

    var running: [NodeID] { servers.servers.filter { servers.cluster(on: $0) != nil } }

    /// Runs until the running servers agree that they are the hosts.
    func settle(at location: SourceLocation = #_sourceLocation) throws {
        try wait(.seconds(30), at: location) {
            let processes = try Set(running.map { try cluster($0).local.process })
            return try running.allSatisfy { server in
                let content = try cluster(server).replica.view.content
                let owners = Set(content.shards.kinds.values.flatMap(\.shards).map(\.owner))
                return Set(owners.map { content.ownership.membership(epoch: $0)?.process ?? 0 }) == processes
            }
        }
    }

    func cluster(_ server: NodeID) throws -> ActorCluster { try #require(servers.cluster(on: server)) }

    func journals(_ server: NodeID? = nil) throws -> Journals {
        try #require(servers.program(on: server ?? running[0]))
    }

    func others(than server: NodeID) -> [NodeID] { running.filter { $0 != server } }

    /// According to the replica of the first running server.
    func owner(of key: String, seenBy server: NodeID? = nil) throws -> NodeID? {
        let content = try cluster(server ?? running[0]).replica.view.content
        let shard = content.shards[try ActorKey(kind: Journal.kind, key: key).shard]
        return content.ownership.membership(epoch: shard.owner)?.server
    }

    func key(on server: NodeID, prefix: String = "k") throws -> String {
        try #require((0..<1000).lazy.map { "\(prefix)\($0)" }.first { try owner(of: $0) == server })
    }

    @discardableResult
    func ask(
        _ key: String,
        _ steps: Journal.Step...,
        through server: NodeID? = nil,
        id: String? = nil,
        timeout: Duration = .seconds(5)
    ) throws -> [Int] {
        let journals = try journals(server)
        return try simulation.run {
            guard let id else {
                return try await journals.ask(key, timeout: timeout) { .init(steps: steps, reply: $0) }
            }
            return try await journals.ask(key, requestID: id, timeout: timeout) { .init(steps: steps, reply: $0) }
        }
    }

    func send(_ key: String, _ steps: Journal.Step..., through server: NodeID? = nil) throws {
        let journals = try journals(server)
        try simulation.run { journals.send(.init(steps: steps), to: key) }
    }

    func directory<Value: Sendable>(_ body: @escaping @Sendable (DurableDirectory) async throws -> Value) throws
        -> Value
    {
        let directory = try cluster(running[0]).durableActors
        return try simulation.run { try await body(directory) }
    }

    /// Runs until `condition` holds, for at most this much virtual time.
    func wait(_ limit: Duration, at location: SourceLocation = #_sourceLocation, _ condition: () throws -> Bool) throws
    {
        let end = simulation.time + limit
        var holds = try condition()
        while !holds, simulation.time < end {
            try simulation.advance(by: .milliseconds(100))
            holds = try condition()
        }
        try #require(holds, "seed \(simulation.seed): \(ledger.now.lines.suffix(12))", sourceLocation: location)
    }
}
