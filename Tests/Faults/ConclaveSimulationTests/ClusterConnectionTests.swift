import Conclave
import ConclaveCluster
import ConclaveNet
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

private struct Basket: DurableBehavior {
    static let kind = "basket"
    enum Message: Codable { case add(UInt8, Reply<Done>) }
    var items: [UInt8] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .add(let item, let reply):
            items.append(item)
            reply()
        }
    }
}

/// Runs `work` for each byte, and then sends the byte back.
private struct Gateway: ConnectionBehavior {
    let connection: Connection
    let work: @Sendable (UInt8) async throws -> Void

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<UInt8?>) {
        for byte in bytes { context.run({ [work] in try await work(byte) }) { (try? $0.get()).map { _ in byte } } }
    }

    func receive(_ byte: consuming UInt8?, _ context: borrowing Context<UInt8?>) throws {
        if let byte { try connection.send([byte]) } else { context.stop() }
    }

    static func start(in system: ActorSystem, _ work: @escaping @Sendable (UInt8) async throws -> Void) throws {
        let socket = try system.listen(on: .loopback(port: 7400))
        try system.spawn("gateway") { Listener(on: socket) { Gateway(connection: $0, work: work) } }
    }
}

private struct ByteSum: CodableStateMachine {
    var sum = 0

    mutating func apply(_ command: UInt8) -> Int {
        sum += Int(command)
        return sum
    }

    func answer(_ query: Int) -> Int { sum }
}

/// Sends the bytes from 1 to 8, and tries the next machine until each is confirmed.
private func sendAll(to machines: [SimulatedMachine], _ simulation: Simulation) throws {
    try simulation.run {
        var byte: UInt8 = 1
        var attempts = 0
        while byte <= 8 {
            attempts += 1
            await simulation.sleep(for: .milliseconds(200))
            let machine = machines[attempts % machines.count]
            guard let client = try? await machine.connect(toPort: 7400, timeout: .seconds(2)) else { continue }
            try? await client.send([byte])
            if (try? await client.receive(count: 1)) == [byte] { byte += 1 }
        }
    }
}

@Suite(.admitted(.computing)) struct ClusterConnectionTests {
    private func fillBasket(_ simulation: Simulation, usesRequestID: Bool) throws {
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            let baskets = try cluster.host(Basket.self)
            try Gateway.start(in: cluster.system) { item in
                let id = usesRequestID ? "\(item)" : "\(item) at \(simulation.time)"
                _ = try await baskets.ask("ann", requestID: id) { .add(item, $0) }
            }
        }
        try simulation.advance(by: .seconds(2))
        servers.injectFaults(for: .seconds(4))
        try sendAll(to: servers.servers.map(servers.machine), simulation)
        try simulation.eventually("each item is there once", within: .seconds(5)) {
            try servers.state(of: Basket.self, key: "ann")?.items == Array(1...8)
        }
    }

    @Test("the servers of an actor cluster serve connections under faults")
    func actorCluster() throws {
        let seeds = testSeeds(count: testSize(quick: 6, full: 40))
        let coverage = try Simulation.cover(seeds: seeds.count, startingAt: seeds.lowerBound) {
            try fillBasket($0, usesRequestID: true)
        }
        print(coverage.passLine)
        #expect(seeds.count < 6 || coverage.surprises.keys.contains { $0.hasPrefix("connection-") })
    }

    @Test("explore finds a gateway that repeats a request after its client reconnects")
    func duplicate() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.$shrinksFailures.withValue(false) {
                try Simulation.explore(seeds: 50) { try fillBasket($0, usesRequestID: false) }
            }
        }
        #expect("\(failure.cause)".contains("each item is there once"), "\(failure)")
    }

    @Test("the nodes of a Raft cluster serve connections under faults")
    func raftCluster() throws {
        let seeds = testSeeds(count: testSize(quick: 6, full: 40))
        let coverage = try Simulation.cover(seeds: seeds.count, startingAt: seeds.lowerBound) { simulation in
            let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in
                ByteSum()
            } setUp: { _, system in
                try Gateway.start(in: system) { _ in }
            }
            cluster.injectFaults(for: .seconds(4))
            try sendAll(to: cluster.nodes.map(cluster.machine), simulation)
        }
        print(coverage.passLine)
        #expect(seeds.count < 6 || coverage.surprises.keys.contains { $0.hasPrefix("connection-") })
    }
}
