import ConclaveDistributed
import ConclaveHarness
import ConclaveSimulation

private struct Total: CodableStateMachine {
    var value = 0

    mutating func apply(_ amounts: [Int]) -> Int {
        value += amounts.filter { $0 > 0 }.reduce(0, +)
        return unisolated(value)
    }

    func answer(_ factor: Int) -> Int { unisolated(value * factor) }
}

private struct TotalModel: SequentialModel {
    let initialState = 0

    func apply(_ amount: Int, to total: inout Int) -> Int { unisolated(total + amount) }
}

func runSimulations() throws {
    try Simulation.explore(seeds: 2) { simulation in
        MainActor.preconditionIsolated()
        let nodes = try SimulatedCluster(simulation, nodes: 3) { _ in unisolated(Total()) }
        simulation.always("conditions are not isolated") { unisolated(true) }
        expect(try simulation.run { try await nodes.submit(unisolated([4, -1]), to: nodes.nodes[0]) } == 4)
    }
    var total = 1
    expect(TotalModel().apply(1, to: &total) == 2)

    let simulation = Simulation(seed: 1)
    let servers = try SimulatedActorCluster(simulation, servers: 2) { cluster in
        (sum: try cluster.singleton("sum") { _ in unisolated(Sum()) }, actors: ClusterActorSystem(cluster))
    }
    try simulation.advance(by: .seconds(3))
    let programs = servers.servers.compactMap(servers.program)
    try simulation.run {
        expect(try await programs[1].sum.ask { .add([1], $0) } == 1)
        let greeter = Greeter(actorSystem: programs[0].actors)
        try await programs[0].actors.register(greeter, as: "greeter")
        expect(try await programs[1].actors.find("greeter", of: Greeter.self).greet(["Ann"]) == ["Hello, Ann"])
        withExtendedLifetime(greeter) {}
    }
}

func serve(_ server: HarnessEnvironment) async throws {
    let system = ActorSystem("total")
    let node = try RaftNode(
        server.raftOptions(cluster: "total"),
        machine: Total(),
        storage: .directory(server.directory),
        transport: server.transport(),
        in: system
    )
    let client = try RaftClient([node], in: system)
    try server.serve(in: system) { line in "\(try await client.submit([unisolated(line.count)], timeout: patience))" }
    try await system.run()
}

func runHarness() async throws {
    try await ProcessCluster.run(CommandLine.arguments[0], servers: 1) { _ in
        MainActor.preconditionIsolated()
    } body: { cluster in
        expect(try await cluster.ask(cluster.servers[0], "four", timeout: patience) == "4")
        MainActor.preconditionIsolated()
    }
}
