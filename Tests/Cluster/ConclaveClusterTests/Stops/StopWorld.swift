import ConclaveCluster
import ConclaveSimulation
import Synchronization
import Testing

/// A simulated cluster whose servers a test stops. Server 1 runs all singletons.
struct StopWorld: Sendable {
    enum End: CaseIterable { case stop, shutdown }

    final class Tally: Sendable {
        private let counts = Mutex<[String: Int]>([:])

        func add(_ key: String, _ count: Int = 1) { counts.withLock { $0[key, default: 0] += count } }

        subscript(key: String) -> Int { counts.withLock { $0[key] ?? 0 } }
    }

    struct Ledger: DurableBehavior {
        static let kind = "ledger"
        static let job = JobKind("job", input: Int.self, outcome: Message.ended)

        enum Message: Codable {
            case book(Reply<Done>)
            case add, start
            case ended(JobOutcome<Done>)
        }

        var count = 0

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch message {
            case .book(let reply):
                count += 1
                reply()
            case .add: count += 1
            case .start: try turn.start(Self.job, with: 1)
            case .ended: break
            }
        }
    }

    /// Counts each message under its name, and the end of its hook as "saved".
    struct Worker: AsyncBehavior {
        let tally: Tally
        var name = "handled"
        var pace = Duration.milliseconds(100)
        var hook = Duration.milliseconds(200)
        var each: @Sendable (Int) async throws -> Void = { _ in }
        var last: @Sendable () async throws -> Void = {}

        func receive(_ number: consuming Int, _ context: borrowing Context<Int>) async throws {
            let number = copy number
            if pace > .zero { try await context.system.clock.sleep(for: pace) }
            try await each(number)
            tally.add(name)
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            if hook > .zero { try await context.system.clock.sleep(for: hook) }
            try await last()
            tally.add("saved")
        }
    }

    struct Program: Sendable {
        var workers: [ActorRef<Int>] = []
        var ledgers: DurableRef<Ledger>?

        func send(_ count: Int) { for worker in workers { for number in 0..<count { worker.send(number) } } }

        func add(_ count: Int) { for number in 0..<count { ledgers?.send(.add, to: "k\(number % 12)") } }
    }

    let simulation: Simulation
    let servers: SimulatedActorCluster<Program>
    /// It has the messages that the log reports as "dropped".
    let tally = Tally()

    init(
        _ count: Int,
        seed: UInt64 = 1,
        allowing failure: any Error.Type = Never.self,
        _ setUp: @escaping @Sendable (ActorCluster, Tally) async throws -> Program
    ) throws {
        simulation = Simulation(seed: seed)
        simulation.allowFailures { _, error in type(of: error) == failure }
        servers = try SimulatedActorCluster(simulation, servers: count) { [simulation, tally] cluster in
            cluster.system.onLog(from: .warning) { line in
                if line.fields["event"] == "messagesDropped" {
                    tally.add("dropped", Int(line.fields["count"] ?? "") ?? 0)
                }
            }
            if cluster.id != NodeID(1) { await simulation.sleep(for: .seconds(3)) }
            return try await setUp(cluster, tally)
        }
        try simulation.advance(by: .seconds(6))
    }

    /// Each server hosts the ledgers, and offers one singleton.
    init(_ count: Int, options: SpawnOptions = .permanent, pace: Duration = .zero) throws {
        try self.init(count) { cluster, tally in
            let ledgers = try cluster.host(Ledger.self)
            let worker = try cluster.singleton("w", options: options) { _ in Worker(tally: tally, pace: pace) }
            return Program(workers: [worker], ledgers: ledgers)
        }
    }

    static func options(capacity: Int?, timeout: Int? = nil) -> SpawnOptions {
        var options = SpawnOptions.permanent
        if let capacity { options.mailbox = .bounded(capacity, overflow: .suspendSender) }
        options.shutdown = timeout.map { .timeout(.seconds($0)) }
        return options
    }

    subscript(server: UInt64) -> Program { servers.program(on: NodeID(server)) ?? Program() }

    func cluster(_ server: UInt64) throws -> ActorCluster { try #require(servers.cluster(on: NodeID(server))) }

    var leader: UInt64 { get throws { try #require(cluster(1).status.leader).rawValue } }

    /// Ends the servers at once, and returns the time of the slowest. Then counts "ended".
    @discardableResult
    func end(_ end: End, _ ids: [UInt64] = [1], meanwhile: @escaping @Sendable () async throws -> Void = {}) throws
        -> Duration
    {
        let clusters = try ids.map(cluster)
        return try simulation.run {
            async let other: Void = meanwhile()
            let start = simulation.time
            await withTaskGroup(of: Void.self) { group in
                for cluster in clusters {
                    group.addTask {
                        switch end {
                        case .stop: await cluster.stop()
                        case .shutdown: await cluster.system.shutdown()
                        }
                        servers.kill(cluster.id)
                    }
                }
            }
            tally.add("ended")
            let time = simulation.time - start
            try await other
            return time
        }
    }

    /// The time until the cluster's actors on this server have ended. Raft may wait longer for its disk.
    func timeToLeave(_ id: UInt64) throws -> Duration {
        let cluster = try cluster(id)
        let start = simulation.time
        try simulation.run {
            Task(executorPreference: cluster.system.taskExecutor) { await cluster.stop() }
            while servers.cluster(on: cluster.id) === cluster, (try? cluster.singleton("w", of: Int.self)) != nil {
                await simulation.sleep(for: .milliseconds(100))
            }
        }
        return simulation.time - start
    }

    /// Restarts the servers that are down, and returns the sum of all ledgers.
    func stored() throws -> Int {
        for id in servers.servers { try servers.restart(id) }
        try simulation.advance(by: .seconds(10))
        return try (0..<12).reduce(0) { try $0 + (servers.state(of: Ledger.self, key: "k\($1)")?.count ?? 0) }
    }
}
