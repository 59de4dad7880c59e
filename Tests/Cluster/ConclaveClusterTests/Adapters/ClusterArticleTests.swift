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

    mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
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

    func receive(_ reply: Reply<UInt64>, _ context: borrowing Context<Reply<UInt64>>) async { reply(token) }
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

/// The next build of `Cart`. It adds an optional field to a message.
private nonisolated struct DiscountCart: Behavior {
    enum Message: Codable, Sendable {
        case add(discount: Int?, price: Int)
        case total(Reply<Int>)
    }
    var sum = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .add(let discount, let price): sum += price - (discount ?? 0)
        case .total(let reply): reply(sum)
        }
    }
}

/// The actors of one server, in either build.
private nonisolated struct Branch {
    let billing: ActorRef<Billing.Message>
    let library: ActorRef<AgentCall<Library>>
    let greeter: Greeter
    let isUpgraded: Bool
    /// Adds 10 to each cart. The next build also passes a discount of 1.
    let broadcast: @Sendable () -> Void

    init(on cluster: ActorCluster, isUpgraded: Bool) async throws {
        func openCart<Message: Codable & Sendable>(_ cart: ActorRef<Message>, adding message: Message) async throws
            -> @Sendable () -> Void
        {
            let group = try cluster.group("carts", of: Message.self)
            group.join(cart)
            try await cluster.register(cart, as: "carts/\(cluster.id)")
            return { group.broadcast(message) }
        }
        self.isUpgraded = isUpgraded
        if isUpgraded {
            let cart = try cluster.system.spawn { DiscountCart() }
            broadcast = try await openCart(cart, adding: .add(discount: 1, price: 10))
        } else {
            broadcast = try await openCart(cluster.system.spawn { Cart() }, adding: .add(price: 10))
        }
        billing = try cluster.singleton("billing") { Billing(token: $0) }
        library = try cluster.singleton("library") { _ in RemoteAgent(Library()) }
        greeter = Greeter(actorSystem: ClusterActorSystem(cluster))
        try await greeter.actorSystem.register(greeter, as: "greeter/\(cluster.id)")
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

    distributed func sell(_ item: Int) throws { throw ShopError.soldOut(item: item) }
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
        #expect(try simulation.run { try? await till.ask { $0 } } == nil)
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

    @Test("names, groups, singletons and calls work through an upgrade and a rollback")
    func deployment() throws {
        let branches = SharedValue<[NodeID: Branch]>([:])
        let sums = SharedValue<[NodeID: Int]>([:])
        let tokens = SharedValue<[UInt64]>([])
        let tillTokens = SharedValue<[UInt64]>([])
        let deployment = try RollingDeployment([], options: declareShopError)
        try deployment.run { stage, cluster in
            let all = deployment.servers.servers.compactMap(deployment.servers.cluster)
            for started in stage == 0 ? all : [cluster] {
                let branch = try await Branch(on: started, isUpgraded: RollingDeployment.upgrades.contains(stage))
                branches.value[started.id] = branch
                sums.value[started.id] = 0
            }
            if cluster === all[0] { _ = try cluster.system.spawn(options: .permanent) { Till(cluster: cluster) } }
            await deployment.simulation.sleep(for: .seconds(1))
            let own = try #require(branches.value[cluster.id])
            own.broadcast()
            for id in all.map(\.id) {
                let other = try #require(branches.value[id])
                // An old cart refuses a message with a discount.
                sums.value[id, default: 0] += own.isUpgraded ? (other.isUpgraded ? 9 : 0) : 10
                // A local actor can be found only with its own type.
                let caller = id == cluster.id ? all[(stage + 1) % 3] : cluster
                let cart = try await caller.find("carts/\(id)", of: Cart.Message.self)
                #expect(try await cart.ask { .total($0) } == sums.value[id])
                #expect(try await other.library.call(Lend(book: "\(stage)", reader: "\(id)")) == (id == all[0].id))
                let greeter = try await own.greeter.actorSystem.find("greeter/\(id)", of: Greeter.self)
                #expect(try await greeter.greet("Ann") == "Hello, Ann")
                await #expect(throws: ShopError.soldOut(item: stage)) { try await greeter.sell(stage) }
                tokens.value.append(try await other.billing.ask { .token($0) })
            }
            tillTokens.value.append(try await cluster.find("till", of: Reply<UInt64>.self).ask { $0 })
        }
        for seen in [tokens.value, tillTokens.value] { #expect(seen == seen.sorted() && Set(seen).count >= 3) }
    }
}
