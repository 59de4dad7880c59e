import Conclave
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

/// The examples of the documentation.
@Suite(.admitted(.computing)) struct DocumentationSnippets {
    private struct Saver: Behavior {
        enum Message { case minute, total(Reply<Int>) }
        var saved = 0

        mutating func started(_ context: borrowing Context<Message>) throws {
            try context.register("saver")
            context.every(.seconds(60)) { .minute }
        }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .minute: saved += 1
            case .total(let reply): reply(saved)
            }
        }
    }

    @Test("advance runs an actor's timers for an hour of virtual time")
    func advance() throws {
        let simulation = Simulation(seed: 42)
        let machine = try simulation.machine("bank") { try $0.system.spawn("saver") { Saver() } }
        try simulation.advance(by: .seconds(3600))
        let total = try simulation.run {
            let saver = machine.system.registry.lookup("saver", of: Saver.Message.self)
            return try await saver?.ask { .total($0) }
        }
        #expect(total == 60)
    }

    /// Adds up the bytes of its commands.
    private struct Tally: StateMachine {
        var sum = 0

        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
            sum += command.reduce(0) { $0 + Int($1) }
            return sum
        }
        func answer(_ query: Void) -> Int { sum }
        var contentHash: UInt64? { UInt64(sum) }

        static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }
        static func decode(response: [UInt8]) throws -> Int { Int(String(decoding: response, as: UTF8.self)) ?? 0 }
        func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
            try Self.encode(sum).withUnsafeBytes(write)
        }
        mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
            var bytes: [UInt8] = []
            try read { bytes += $0 }
            sum = try Self.decode(response: bytes)
        }
    }

    private struct Account: Behavior {
        enum Message { case balance(Reply<Int>) }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .balance(let reply): reply(100)
            }
        }
    }

    @Test("the example of Simulation runs")
    func simulationComment() throws {
        let simulation = Simulation(seed: 7)
        let bank = try simulation.machine("bank") { machine in
            let alice = try machine.system.spawn("alice") { Account() }
            try machine.system.registry.register("alice", alice)
        }
        let balance = try simulation.run {
            let alice = bank.system.registry.lookup("alice", of: Account.Message.self)
            return try await alice?.ask { .balance($0) }
        }
        #expect(balance == 100)
    }

    @Test("the example of StepShrinker runs")
    func shrinkerComment() {
        typealias Order = Int
        func fails(_ orders: [Order], seed: UInt64) -> Bool { orders.contains(3) && orders.contains(8) }
        let orders = Array(1...20)
        var shrinker = StepShrinker<Order>(budget: 200) { orders in fails(orders, seed: 7) }
        let few = shrinker.shrink(orders)
        #expect(few == [3, 8])
    }

    @Test("a Raft cluster keeps its leader through a skip of a year", .proves("timer-12"))
    func skip() throws {
        let simulation = Simulation(seed: 7)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Tally() }
        _ = try simulation.run { try await cluster.submit([5], to: cluster.nodes[0]) }
        let term = cluster.status(of: cluster.nodes[0])?.term
        try simulation.skip(by: .seconds(365 * 86_400))
        try simulation.advance(by: .seconds(1))
        #expect(try simulation.run { try await cluster.submit([5], to: cluster.nodes[1]) } == 10)
        #expect(cluster.status(of: cluster.nodes[0])?.term == term)
    }

    @Test("the example of SimulatedCluster runs, with every seed and any number of nodes")
    func clusterComment() throws {
        let simulation = Simulation(seed: 7)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Tally() }
        let sum = try simulation.run { try await cluster.submit([5], to: cluster.nodes[0]) }
        #expect(sum == 5)
        for seed in 0..<testSize(quick: 18, full: 100) as Range<UInt64> {
            let simulation = Simulation(seed: seed)
            let cluster = try SimulatedCluster(simulation, nodes: Int(seed % 9) + 1) { _ in Tally() }
            let node = cluster.nodes[Int(seed) / 9 % cluster.nodes.count]
            let (sum, answer) = try simulation.run {
                (try await cluster.submit([5], to: node), try await cluster.query((), at: node))
            }
            #expect(sum == 5 && answer == 5, "seed \(seed)")
        }
    }

    private func tally(seed: UInt64) throws -> Int {
        let simulation = Simulation(seed: seed)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Tally() }
        let sum = try simulation.run {
            var acknowledged = 0
            for number in 0..<20 {
                if number == 10 { cluster.cutPower(cluster.nodes[0]) }
                do {
                    _ = try await cluster.submit([1], to: cluster.nodes[number % 3])
                    acknowledged += 1
                } catch is NotDone, is OutcomeUnknown {}
                await simulation.sleep(for: .milliseconds(100))
            }
            try cluster.restart(cluster.nodes[0])
            await simulation.sleep(for: .seconds(5))
            let sum = try await cluster.query((), at: cluster.nodes[0])
            if sum < acknowledged { simulation.fail("\(acknowledged) were acknowledged, and \(sum) are there") }
            return sum
        }
        return sum
    }

    @Test("a simulated cluster loses no write in a power cut")
    func simulatingACluster() throws {
        for seed in 0..<10 as Range<UInt64> { #expect(try tally(seed: seed) >= 5) }
    }

    @Test("a simulated cluster survives network faults and elects another leader")
    func simulatedClusterFaults() throws {
        for seed in 0..<5 as Range<UInt64> {
            let simulation = Simulation(seed: seed)
            let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Tally() }
            var faults = NetworkFaults()
            faults.dropsPerMille = 50
            faults.duplicatesPerMille = 50
            cluster.setNetworkFaults(faults)
            try simulation.advance(by: .seconds(3))
            let leader = try #require(cluster.nodes.first { cluster.status(of: $0)?.role == .leader })
            cluster.isolate(leader)
            cluster.machine(of: leader).setClockRate(partsPerMillion: -20_000)
            try simulation.advance(by: .seconds(3))
            let others = cluster.nodes.filter { $0 != leader }
            #expect(others.contains { cluster.status(of: $0)?.role == .leader })
            cluster.heal()
            cluster.kill(others[0])
            #expect(cluster.status(of: others[0]) == nil)
            try simulation.advance(by: .seconds(3))
            try cluster.restart(others[0])
            try simulation.advance(by: .seconds(3))
            #expect(Set(cluster.nodes.map { cluster.status(of: $0)?.leader }).count == 1)
        }
    }
}
