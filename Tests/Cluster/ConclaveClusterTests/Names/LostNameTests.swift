import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite("Actors that lose their names", .admitted(.computing)) struct LostNameTests {
    private struct Desk: Behavior {
        let name: String
        let starts: SharedValue<[(name: String, actor: ActorRef<Int>)]>

        func started(_ context: borrowing Context<Int>) { starts.value.append((name, context.myself)) }

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) throws {
            throw LedgerCounter.Failure()
        }
    }

    private let starts = SharedValue<[(name: String, actor: ActorRef<Int>)]>([])

    private func hasEnded(_ actor: ActorRef<Int>) -> Bool { ActorHandle(actor).isKnownToHaveEnded }

    @Test(
        "the reference ends with the lease, and the supervisor starts a new actor",
        .proves("unique-6"),
        arguments: [SupervisionStrategy.oneForOne, .restForOne, .oneForAll],
        [false, true]
    )
    func replaced(strategy: SupervisionStrategy, awaitsRestart: Bool) throws {
        let world = try CounterCluster()
        world.simulation.allowFailures { path, error in path == "/desks/b" && error is LedgerCounter.Failure }
        let home = try world.cluster(NodeID(1))
        _ = try home.system.spawnSupervisor("desks", strategy: strategy) { [starts] context in
            for name in ["a", "b", "c"] {
                var options = SpawnOptions(restart: .transient)
                if awaitsRestart { options.backoff = RestartBackoff(.seconds(60), upTo: .seconds(60)) }
                try context.spawn(name, options: options) { Desk(name: name, starts: starts) }
            }
        }
        try world.wait(.seconds(1)) { starts.value.count == 3 }
        let named = starts.value[1].actor
        _ = try world.simulation.run { try await home.register(named.mapping(Int.self) { $0 }, as: "b") }
        if awaitsRestart { named.send(1) }
        world.servers.partition([home.id])
        try world.simulation.advance(by: .seconds(awaitsRestart ? 200 : 20))

        let latest = Dictionary(starts.value.map { ($0.name, $0.actor) }) { $1 }
        #expect(hasEnded(named) && !latest.values.contains(where: hasEnded))
        let restarted = strategy == .oneForOne ? ["b"] : strategy == .restForOne ? ["b", "c"] : ["a", "b", "c"]
        #expect(starts.value.dropFirst(3).suffix(restarted.count).map(\.name) == restarted)
        #expect(starts.value.count { $0.actor == named } == 1)
    }

    private struct Clerk: Behavior {
        let name: String
        let latest: SharedValue<[String: ActorRef<Reply<Int>>]>

        func started(_ context: borrowing Context<Reply<Int>>) { latest.value[name] = context.myself }

        func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(1) }
    }

    @Test(
        "a group runs again after all its members have lost their names",
        .proves("unique-6"),
        arguments: [SupervisionStrategy.restForOne, .oneForAll],
        1...testSize(quick: 2, full: 6)
    )
    func wholeGroup(strategy: SupervisionStrategy, seed: Int) throws {
        let simulation = Simulation(seed: UInt64(seed))
        let servers = try SimulatedActorCluster(simulation, servers: 3) { _ in }
        try simulation.advance(by: .seconds(5))
        let home = try #require(servers.cluster(on: NodeID(1)))
        let latest = SharedValue<[String: ActorRef<Reply<Int>>]>([:])
        let names = ["c", "b", "a"]
        _ = try home.system.spawnSupervisor("clerks", strategy: strategy) { context in
            for name in names { try context.spawn(name, options: .permanent) { Clerk(name: name, latest: latest) } }
        }
        try simulation.advance(by: .seconds(1))
        for name in names {
            let clerk = try #require(latest.value[name])
            _ = try simulation.run { try await home.register(clerk, as: name) }
        }
        servers.partition([home.id])
        try simulation.advance(by: .seconds(20))
        for name in names {
            let clerk = try #require(latest.value[name])
            let answer = try simulation.run { try await clerk.ask { $0 } }
            #expect(answer == 1)
        }
    }

    @Test("a permanent actor does not restart when its server stops", .proves("unique-14"))
    func stopped() throws {
        let world = try CounterCluster()
        let home = try world.cluster(NodeID(1))
        let actor = try home.system.spawn(options: .permanent) { [starts] in Desk(name: "a", starts: starts) }
        try world.simulation.run {
            try await home.register(actor, as: "a")
            await home.stop()
        }
        try world.simulation.advance(by: .seconds(5))
        #expect(hasEnded(actor) && starts.value.count == 1)
    }
}
