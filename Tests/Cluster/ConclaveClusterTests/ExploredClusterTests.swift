import Conclave
import ConclaveCluster
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private struct Mismatch: Error, CustomStringConvertible {
    let description: String
}

/// Explores a program with a planted bug and its corrected version. Returns the report on the bug.
///
/// `CONCLAVE_MEASURE` prints the report and a row of a table. `CONCLAVE_STRESS_SECONDS` or `CONCLAVE_SEEDS` sets for
/// how long the corrected version runs.
///
/// - Parameter knownSeed: finds the bug. The quick size begins its search there, and does not shrink the failure.
private func exploreBug(
    knownSeed: UInt64 = 0,
    name: String = #function,
    sourceLocation: SourceLocation = #_sourceLocation,
    _ program: (Simulation, _ isFixed: Bool) throws -> Void
) throws -> String {
    let start = ContinuousClock.now
    let first = shrinksClusterFailures ? 0 : knownSeed
    let failure = try #require(throws: ExplorationFailure.self, sourceLocation: sourceLocation) {
        try shrinkingOnlyInFullSize {
            try Simulation.explore(seeds: 100, startingAt: first) { try program($0, false) }
        }
    }
    let elapsed = start.duration(to: .now)
    let lines = failure.description.split(separator: "\n").count
    #expect(lines <= 30, sourceLocation: sourceLocation)
    let time = stressDuration(0)
    let seeds = Int(TestSettings.seedCount ?? testSize(quick: 1, full: 20))
    let isTimed = time > .zero
    let runs = try Simulation.explore(seeds: isTimed ? nil : seeds, for: isTimed ? time : nil, startingAt: first) {
        try program($0, true)
    }
    if TestSettings.measures {
        let seconds = (elapsed / .milliseconds(10)).rounded() / 100
        print(failure)
        print("| \(name) | run \(failure.seed + 1) | \(seconds) s | \(lines) lines | \(runs) corrected runs |")
    }
    return failure.description
}

/// Programs for clusters with one bug each, which `explore` must find without options.
@Suite(.admitted(.computing)) struct ExploredClusterTests {
    private struct Purse: DurableBehavior {
        static let kind = "purse"
        enum Message: Codable { case deposit(Int, Reply<Int>) }
        var coins = 0

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
            switch message {
            case .deposit(let amount, let reply):
                coins += amount
                reply(coins)
            }
        }
    }

    private static func deposit(
        _ cluster: SimulatedActorCluster<ActorRef<KeyedMessage<String, Purse.Message>>>,
        _ simulation: Simulation,
        id: (_ paid: Int, _ attempt: Int) -> Int
    ) async throws {
        var paid = 0
        for attempt in 0..<40 {
            await simulation.sleep(for: .milliseconds(200))
            let purses = cluster.program(on: cluster.servers[attempt % 3])
            let coins = try? await purses?.ask("ann", requestID: "\(id(paid, attempt))") { .deposit(1, $0) }
            guard let coins else { continue }
            paid += 1
            if coins != paid { throw Mismatch(description: "\(paid) deposits made \(coins) coins") }
        }
    }

    @Test("a deposit that is repeated with a new request id is found")
    func retryWithoutID() throws {
        let report = try exploreBug { simulation, isFixed in
            let cluster = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(Purse.self) }
            cluster.injectFaults(for: .seconds(20))
            try simulation.run {
                try await Self.deposit(cluster, simulation) { paid, attempt in isFixed ? paid : attempt }
            }
        }
        #expect(report.contains(" deposits made "), "\(report)")
        guard shrinksClusterFailures else { return }
        #expect(report.contains("test -> Purse@server-1: deposit(1) to \"ann\""), "\(report)")
        #expect(report.ranges(of: "FAULT").count <= 2, "one fault and its repair: \(report)")
        #expect(report.split(separator: "FAULT").dropFirst().joined().contains("the ask fails"), "\(report)")
    }

    /// Unless it is fixed, it tells the singleton only once, although such a message may be lost.
    private struct Purchase: DurableBehavior {
        static let kind = "purchase"
        enum Message: Codable { case place(isFixed: Bool, Reply<Bool>), remind, shipped }
        var isShipped = false

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch message {
            case .place(let isFixed, let reply):
                try ship(&turn, reminds: isFixed)
                reply(true)
            case .remind: try ship(&turn, reminds: true)
            case .shipped: isShipped = true
            }
        }

        private func ship(_ turn: inout Turn<Self>, reminds: Bool) throws {
            if isShipped { return }
            try turn.send(turn.key, toSingleton: "shipping")
            if reminds { try turn.startTimer("remind", after: .seconds(1), send: .remind) }
        }
    }

    private typealias Purchases = ActorRef<KeyedMessage<String, Purchase.Message>>

    private final class Warehouse: Sendable {
        let shipped = Mutex<Set<String>>([])
        var count: Int { shipped.withLock { $0.count } }
    }

    private struct Shipping: Behavior {
        let purchases: Purchases
        let warehouse: Warehouse

        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) {
            let key = message
            warehouse.shipped.withLock { _ = $0.insert(key) }
            purchases.send(.shipped, to: key)
        }
    }

    /// Places one purchase a second, and retries each through the next server until it is acknowledged.
    private static func place(
        _ count: Int,
        on cluster: SimulatedActorCluster<Purchases>,
        _ simulation: Simulation,
        isFixed: Bool
    ) async {
        var placed = 0
        var attempt = 0
        while placed < count {
            await simulation.sleep(for: .seconds(1))
            attempt += 1
            let purchases = cluster.program(on: cluster.servers[attempt % 3])
            let isPlaced = try? await purchases?.ask("purchase-\(placed)") { .place(isFixed: isFixed, $0) }
            if isPlaced == true { placed += 1 }
        }
    }

    @Test("a purchase that tells a singleton only once is found")
    func unconfirmedShipment() throws {
        let report = try exploreBug(knownSeed: 25) { simulation, isFixed in
            let warehouse = Warehouse()
            let cluster = try SimulatedActorCluster<Purchases>(simulation, servers: 3) { cluster in
                let purchases = try cluster.host(Purchase.self)
                _ = try cluster.singleton("shipping") { _ in Shipping(purchases: purchases, warehouse: warehouse) }
                return purchases
            }
            cluster.injectFaults(for: .seconds(10))
            try simulation.run { await Self.place(8, on: cluster, simulation, isFixed: isFixed) }
            try simulation.eventually("all is shipped", within: .seconds(20)) { warehouse.count == 8 }
        }
        #expect(report.contains("all is shipped"), "\(report)")
        if shrinksClusterFailures { Self.expectLostPurchase(in: report) }
    }

    private static func expectLostPurchase(in report: String) {
        let lines = report.split(separator: "\n")
        let lost = (0..<8).filter { number in
            let own = lines.filter { $0.contains("\"purchase-\(number)\"") }
            return own.contains { $0.contains("test -> Purchase@server-") } && !own.contains { $0.contains("Shipping") }
        }
        #expect(!lost.isEmpty && report.contains("-> Shipping@server-"), "\(report)")
        #expect((1...2).contains(report.ranges(of: "FAULT").count), "one fault and its repair: \(report)")
        #expect(!["/cluster", "Front", "outer"].contains { report.contains($0) }, "\(report)")
    }

    private struct Ledger: Behavior {
        enum Message { case last(token: UInt64, Reply<Int>), write(Int, token: UInt64) }
        let isFixed: Bool
        var last = 0
        var newest: UInt64 = 0

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .last(let token, let reply):
                newest = max(newest, token)
                reply(last)
            case .write(let number, let token):
                if isFixed, token < newest { return }
                if number <= last { throw Mismatch(description: "invoice \(number) was written again") }
                last = number
            }
        }
    }

    private struct Biller: AsyncBehavior {
        let ledger: ActorRef<Ledger.Message>
        let token: UInt64
        var number = 0

        mutating func started(_ context: borrowing Context<Bool>) async throws {
            number = try await ledger.ask { [token] in .last(token: token, $0) }
            context.every(.milliseconds(200)) { true }
        }

        mutating func receive(_ tick: consuming Bool, _ context: borrowing Context<Bool>) async {
            number += 1
            ledger.send(.write(number, token: token))
        }
    }

    @Test("a ledger that ignores the token of a singleton is found")
    func ignoredFencingToken() throws {
        let report = try exploreBug(knownSeed: 2) { simulation, isFixed in
            let outside = try simulation.machine("outside") { _ in }.system
            let ledger = try simulation.run { try outside.spawn("ledger") { Ledger(isFixed: isFixed) } }
            let cluster = try SimulatedActorCluster(simulation, servers: 3) { cluster in
                try cluster.singleton("biller") { Biller(ledger: ledger, token: $0) }
            }
            cluster.injectFaults(for: .seconds(30))
            try simulation.advance(by: .seconds(31))
        }
        #expect(report.contains("was written again"))
        if shrinksClusterFailures { #expect(report.contains("pauses for")) }
    }

    private struct Dispatcher: CodableStateMachine {
        enum Command: Codable { case add(Int), take }
        let isFixed: Bool
        var waiting: Set<Int> = []
        var running: [Int] = []

        mutating func apply(_ command: Command) -> Int {
            switch command {
            case .add(let job): waiting.insert(job)
            case .take:
                if let job = isFixed ? waiting.min() : waiting.first {
                    waiting.remove(job)
                    running.append(job)
                }
            }
            return waiting.count
        }

        func answer(_ query: Bool) -> Int { waiting.count }
    }

    @Test("a state machine that depends on the order of a set is found")
    func unorderedStateMachine() throws {
        let report = try exploreBug { simulation, isFixed in
            let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Dispatcher(isFixed: isFixed) }
            try simulation.run {
                for job in 0..<12 {
                    _ = try await cluster.submit(job % 3 == 2 ? .take : .add(job), to: cluster.nodes[0])
                }
                await simulation.sleep(for: .seconds(1))
            }
        }
        #expect(report.contains("waiting") || report.contains("running"))
        #expect(report.contains("test submits take to node-1"))
    }

    @Test("a Raft cluster applies commands on every node after its faults have healed")
    func raftHeals() throws {
        try Simulation.explore(seeds: testSize(quick: 2, full: 100)) { simulation in
            let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Dispatcher(isFixed: true) }
            cluster.injectFaults(for: .seconds(15))
            try simulation.run {
                for job in 0..<30 {
                    _ = try? await cluster.submit(.add(job), to: cluster.nodes[job % 3])
                    await simulation.sleep(for: .milliseconds(200))
                }
            }
            try simulation.eventually("every node applies a command", within: .seconds(20)) {
                for node in cluster.nodes { _ = try await cluster.submit(.take, to: node) }
                return true
            }
        }
    }

    @Test("a trace has the faults of a cluster, and a seed repeats them")
    func tracedFaults() throws {
        var configuration = Simulation.Configuration()
        configuration.traceCapacity = 100_000
        func run() throws -> String {
            let simulation = Simulation(seed: 3, configuration)
            let cluster = try SimulatedActorCluster(simulation, servers: 3) { _ in }
            cluster.partition([cluster.servers[1]])
            cluster.injectFaults(for: .seconds(5))
            try simulation.advance(by: .seconds(5))
            return simulation.trace.description
        }
        let trace = try run()
        #expect(try run() == trace)
        #expect(trace.contains("fault   a partition cuts off server-2"))
        #expect(trace.ranges(of: "  fault   ").count > 2)
    }
}
