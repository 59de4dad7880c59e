// Examples of Sources/Manual/Durable/ActorsAcrossMachines.md
// The examples of "Actors across machines", compiled and run.

import ConclaveDistributed
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private struct Cart: Behavior {
    enum Message: Codable, Sendable {
        case add(price: Int)
        case total(Reply<Int>)
    }
    var sum = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .add(let price): sum += price
        case .total(let reply): reply(sum)
        }
    }
}

private struct Till: AsyncBehavior {
    let cluster: ActorCluster
    var token: UInt64 = 0

    mutating func started(_ context: borrowing Context<Reply<UInt64>>) async throws {
        token = try await cluster.register(context.myself, as: "till", timeout: .seconds(86_400))
    }

    func receive(_ reply: consuming Reply<UInt64>, _ context: borrowing Context<Reply<UInt64>>) async { reply(token) }
}

private struct Billing: Behavior {
    enum Message: Codable, Sendable { case token(Reply<UInt64>) }
    let token: UInt64

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        if case .token(let reply) = message { reply(token) }
    }
}

private struct Library: RemoteAgentState {
    static let functions: [any AgentFunction<Library>.Type] = [Lend.self]
    var readers: [String: String] = [:]
}

private struct Lend: AgentFunction {
    static let name = "lend"
    let book: String, reader: String

    func callAsFunction(_ library: inout Library) -> Bool {
        guard library.readers[book] == nil else { return false }
        library.readers[book] = reader
        return true
    }
}

enum ShopError: Error, Codable, Equatable { case soldOut(item: Int) }

/// The options of the article's example.
func declareShopError(_ options: inout ActorClusterOptions) {
    options.declareError(ShopError.self, as: "shop")
}

distributed actor Greeter {
    typealias ActorSystem = ClusterActorSystem

    distributed func greet(_ name: String) -> String { "Hello, \(name)" }
}

@Suite(.admitted(.realTime)) struct ClusterArticleTests {
    /// Only compiled, because it names other hosts.
    private func start(secretBytes: [UInt8]) async throws -> ActorCluster {
        let system = ActorSystem("shop")
        let options = ActorClusterOptions(
            id: NodeID(1),
            peers: [NodeID(1): "shop-1:7101", NodeID(2): "shop-2:7101", NodeID(3): "shop-3:7101"],
            secret: Secret(secretBytes),
            directory: "/var/lib/shop"
        )
        let cluster = try await ActorCluster(options, in: system)
        return cluster
    }

    @Test("the examples of names, singletons, groups, agents and distributed actors run")
    func examples() throws {
        let pair = try ServerPair()
        let cluster = pair.home
        let system = pair.home.system
        try pair.simulation.run {
            let cart = try system.spawn { Cart() }
            try await cluster.register(cart, as: "carts/42")
            do {
                let cluster = pair.away
                // On any server:
                let found = try await cluster.find("carts/42", of: Cart.Message.self)
                found.send(.add(price: 5))
                let total = try await found.ask { .total($0) }
                #expect(total == 5)
            }

            let billing = try cluster.singleton("billing") { token in Billing(token: token) }
            #expect(try await billing.ask { .token($0) } > 0)

            let carts = try cluster.group("carts", of: Cart.Message.self)
            carts.join(cart)
            carts.broadcast(.add(price: 1))
            #expect(try await cart.ask { .total($0) } == 6)

            let library = try cluster.singleton("library") { _ in RemoteAgent(Library()) }
            let isLent = try await library.call(Lend(book: "Emma", reader: "Ann"))
            #expect(isLent)

            let actors = ClusterActorSystem(cluster)
            let greeter = Greeter(actorSystem: actors)
            try await actors.register(greeter, as: "greeter")
            do {
                let actors = ClusterActorSystem(pair.away)
                // On any server:
                let greeting = try await actors.find("greeter", of: Greeter.self).greet("Ann")
                #expect(greeting == "Hello, Ann")
            }
            withExtendedLifetime(greeter) {}
        }
    }

    @Test("a supervised actor that registers itself is silent until it has its name again")
    func registersItself() throws {
        let world = try CounterCluster()
        let home = try world.cluster(NodeID(1))
        let other = try world.cluster(NodeID(2))
        let simulation = world.simulation
        let (till, first) = try simulation.run {
            let till = try home.system.spawn(options: .permanent) { Till(cluster: home) }
            return (till, try await till.ask { $0 })
        }
        world.servers.partition([home.id])
        try simulation.advance(by: .seconds(3))
        let duringSplit = try simulation.run { try? await till.ask(timeout: .seconds(2)) { $0 } }
        #expect(duringSplit == nil)
        world.servers.heal()
        try simulation.advance(by: .seconds(4))
        let second = try simulation.run { try await other.find("till", of: Reply<UInt64>.self).ask { $0 } }
        #expect(second > first)
    }

    @Test("a singleton answers on the majority's side of a simulated split")
    func simulated() throws {
        let simulation = Simulation(seed: 7)
        let shop = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            try cluster.singleton("billing") { token in Billing(token: token) }
        }
        try simulation.advance(by: .seconds(3))
        shop.partition([NodeID(1)])
        try simulation.advance(by: .seconds(5))
        let billing = try #require(shop.program(on: NodeID(2)))
        let token = try simulation.run { try await billing.ask { .token($0) } }
        #expect(token > 0)
    }
}
