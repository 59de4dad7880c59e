// Examples of Sources/Manual/Durable/ChangingYourTypes.md

import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private enum OrderMessage: Codable { case place(Reply<Done>) }

private struct FirstOrder: DurableBehavior {
    static let kind = "order"
    var client = ""
    var items: [String] = []
    var price = 0

    mutating func receive(_ message: consuming OrderMessage, _ turn: inout Turn<Self>) {
        self = Self(client: "ann", items: ["lamp"], price: 1999)
        if case .place(let reply) = message { reply() }
    }
}

private struct Order: DurableBehavior {
    static let kind = "order"
    static let version = 1
    var customer = ""
    var items: [String] = []
    var price = Money(cents: 0, currency: "EUR")

    enum CodingKeys: String, CodingKey {
        case customer = "client"
        case items, price
    }
}

private struct Invoice: DurableBehavior {
    static let kind = "invoice"
    static let version = 1
    static let removedFields: Set<String> = ["coupon", "payments.note"]
    var payments: [Money] = []

    mutating func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private nonisolated struct Money: Codable {
    var cents: Int
    var currency: String
}

nonisolated extension Money {
    init(from decoder: any Decoder) throws {
        if let old = try? Int(from: decoder) {
            cents = old
            currency = "EUR"
        } else {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            cents = try fields.decode(Int.self, forKey: .cents)
            currency = try fields.decode(String.self, forKey: .currency)
        }
    }
}

extension Order: Sendable {
    mutating func receive(_ message: consuming OrderMessage, _ turn: inout Turn<Self>) {
        price.cents += 1
        if case .place(let reply) = message { reply() }
    }
}

private struct Stock: DurableBehavior {
    static let kind = "stock"
    func receive(_ message: consuming Done, _ turn: inout Turn<Self>) {}
}

private struct Charge: DurableJob {
    static let kind = "charge"
    func message(for outcome: JobOutcome<Done>) -> Done { Done() }
}

@Suite(.admitted(.realTime)) struct ChangingTypesTests {
    private func typesFit(_ backup: String) throws {
        let report = try TypeReport(checking: [Order.self, Stock.self], jobs: [Charge.self], against: backup)
        #expect(report.problems.isEmpty)
    }

    @Test("the guide's second build reads and converts the orders of its first")
    func secondBuild() async throws {
        let temporary = TemporaryDirectory()
        let folder = temporary.path
        let patience = Duration.seconds(120)
        let first = try await ActorCluster(directory: folder, in: ActorSystem("first", failureOutput: .none))
        for key in ["1", "2"] { _ = try await first.host(FirstOrder.self).ask(key, timeout: patience) { .place($0) } }
        await first.system.shutdown()
        try typesFit(folder)

        let cluster = try await ActorCluster(directory: folder, in: ActorSystem("second"))
        try await cluster.requireCompatibleTypes([Order.self, Stock.self])
        let orders = try cluster.host(Order.self)
        _ = try await orders.ask("1", timeout: patience) { .place($0) }
        for (key, cents) in [("1", 2000), ("2", 1999)] {
            let order = try await cluster.state(of: Order.self, key: key, timeout: patience)
            #expect(order.customer == "ann" && order.price.cents == cents && order.price.currency == "EUR")
        }
        try await cluster.migrate(Order.self)
        #expect(try await cluster.durableActors.actor("2", of: "order").stateJSON?.contains("EUR") == true)
        await cluster.system.shutdown()
        try typesFit(folder)
    }

    @Test("a rollback refuses a converted order, and the next upgrade has it unchanged")
    func rollback() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { _ in }
        func deploy(_ build: @escaping @Sendable (ActorCluster) async throws -> Void) throws {
            try servers.restart(NodeID(1))
            let cluster = try #require(servers.cluster(on: NodeID(1)))
            try simulation.run {
                try await build(cluster)
                await servers.stop(NodeID(1))
            }
        }
        try deploy { _ = try await $0.host(FirstOrder.self).ask("1") { .place($0) } }
        try deploy { _ = try await $0.host(Order.self).ask("1") { .place($0) } }
        try deploy { cluster in
            let orders = try cluster.host(FirstOrder.self)
            #expect(await clusterReason { _ = try await orders.ask("1") { .place($0) } } == .incompatible)
            _ = try await orders.ask("2") { .place($0) }
        }
        try deploy { cluster in
            _ = try await cluster.host(Order.self).ask("1") { .place($0) }
            try await cluster.migrate(Order.self)
            let orders = try await cluster.state(of: Order.self, keys: ["1", "2"])
            #expect(orders.map(\.price.cents) == [2001, 1999] && orders.map(\.customer) == ["ann", "ann"])
        }
    }
}
