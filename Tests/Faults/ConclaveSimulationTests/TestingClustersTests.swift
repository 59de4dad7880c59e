// Examples of Sources/Manual/Testing/TestingClusters.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private nonisolated let charge = JobKind("charge", input: Int.self, outcome: Sale.Message.charged)

private struct Sale: DurableBehavior {
    static let kind = "order"
    enum Message: Codable { case place(cents: Int, Reply<Done>), charged(JobOutcome<Done>) }
    var isPaid = false

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place(let cents, let reply):
            try turn.start(charge, with: cents)
            reply()
        case .charged(.done): isPaid = true
        case .charged: break
        }
    }
}

private typealias Pay = @Sendable (_ key: String, _ cents: Int) async throws -> Void

private nonisolated func startShop(_ cluster: ActorCluster, pay: @escaping Pay) throws -> DurableRef<Sale> {
    try cluster.run(charge) { cents, attempt in
        try await pay(attempt.key, cents)
        return Done()
    }
    return try cluster.host(Sale.self)
}

private nonisolated final class FakeCard: Sendable {
    let charges = Mutex<[String: Int]>([:])
    var amounts: [Int] { charges.withLock { $0.values.sorted() } }

    func pay(key: String, cents: Int) { charges.withLock { $0[key] = cents } }
}

@Suite(.admitted(.computing)) struct TestingClustersTests {
    @Test func saleIsPaid() throws {
        try Simulation.explore(seeds: exampleSeeds(5)) { simulation in
            let card = FakeCard()
            let servers = try SimulatedActorCluster(simulation, servers: 1) { try startShop($0, pay: card.pay) }
            try simulation.advance(by: .seconds(3))
            try simulation.run {
                _ = try await servers.program(on: NodeID(1))?.ask("17") { .place(cents: 500, $0) }
            }
            try simulation.eventually("the sale is paid", within: .seconds(10)) {
                try servers.state(of: Sale.self, key: "17")?.isPaid == true && card.amounts == [500]
            }
        }
    }

    @Test func faultsChargeNoSaleTwice() throws {
        try Simulation.explore(seeds: exampleSeeds(2)) { simulation in
            let card = FakeCard()
            let servers = try SimulatedActorCluster(simulation, servers: 3) { try startShop($0, pay: card.pay) }
            simulation.always("no sale is charged twice") { Set(card.amounts).count == card.amounts.count }
            servers.injectFaults(for: .seconds(20))
            try simulation.run {
                for cents in 1...8 {
                    let id = "sale-\(cents)"
                    var answer: Done?
                    while answer == nil {
                        await simulation.sleep(for: .seconds(2))
                        let sales = servers.program(on: servers.servers[cents % 3])
                        answer = try? await sales?.ask(id, requestID: id) { .place(cents: cents, $0) }
                    }
                }
            }
            try simulation.eventually("each sale is charged", within: .seconds(60)) { card.amounts == Array(1...8) }
        }
    }
}
