// The examples of doc comments that no page has. They are only compiled. `Scripts/rules/examples` compares them.

import ConclaveHarness
import ConclaveSimulation

private enum CommentSnippets {
    static func exploring(_ twoTellers: (Simulation) throws -> Void, _ code: String) throws {
        do {
            try Simulation.explore(seeds: 200, twoTellers)
        } catch {
            print(error)  // the story of the run, and its replay code
        }

        try Simulation.explore(for: .seconds(600), startingAt: 50_000, twoTellers)

        try Simulation.explore(replaying: code, twoTellers)

        try Simulation.explore(repeating: 17, twoTellers)

        try Simulation.twice(seed: 7) { simulation in try twoTellers(simulation) }
    }

    static func machines(_ simulation: Simulation, _ bank: SimulatedMachine) throws {
        simulation.allowFailures { path, error in path == "/parser" && error is DecodingError }

        var random = simulation.makeRandom()
        let cents = Int.random(in: 1...100, using: &random)
        simulation.note("pays \(cents)")

        bank.crash()
        try simulation.advance(by: .seconds(5))
        try bank.restart()

        bank.pause(for: .seconds(2))

        do {
            try simulation.advance(by: .seconds(60))
        } catch SimulationError.violation(let complaint) {
            print(complaint)
        }
    }

    static func actorClusters(_ simulation: Simulation, _ servers: SimulatedActorCluster<Void>) throws {
        servers.kill(NodeID(2))
        try simulation.advance(by: .seconds(10))
        try servers.restart(NodeID(2))

        for server in servers.servers { servers.cutPower(server) }

        try simulation.run { await servers.stop(NodeID(2)) }

        servers.pause(NodeID(2), for: .seconds(5))

        servers.machine(of: NodeID(2)).pause(for: .seconds(5))

        servers.cut(from: NodeID(1), to: NodeID(2))  // the other direction still works

        servers.partition([NodeID(1)])
        try simulation.advance(by: .seconds(10))
        servers.heal()
    }

    static func raftClusters<Machine>(_ simulation: Simulation, _ cluster: SimulatedCluster<Machine>) throws
    where Machine.Query == String {
        let clients = try cluster.startProgram { node, system in try RaftClient([node], in: system) }
        let grant = try simulation.run { try await clients.program(on: NodeID(1))?.query("printer") }

        let owner = try simulation.run { try await cluster.query("printer", at: NodeID(2)) }

        let answer = try simulation.run { try await cluster.node(NodeID(2))?.readLocally("printer") }

        _ = (grant, owner, answer)

        cluster.cut(from: NodeID(1), to: NodeID(2))
        try simulation.advance(by: .seconds(10))
        cluster.heal()

        cluster.kill(NodeID(2))
        try cluster.restart(NodeID(2))

        cluster.machine(of: NodeID(2)).pause(for: .seconds(5))
    }

    static func histories<Model>(_ model: Model, _ recorder: HistoryRecorder<Model>) {
        let history = recorder.history
        print(LinearizabilityChecker(model).report(on: history))
    }

    static func processes(_ cluster: ProcessCluster) async throws {
        let leader = try await cluster.leader()
        try await cluster.kill(leader)
        try await cluster.restart(leader)

        for server in cluster.servers {
            try await cluster.stop(server)
            try await cluster.restart(server)
        }

        try await cluster.pause(leader)
        print("the next leader is \(try await cluster.leader())")
        try await cluster.resume(leader)

        try await cluster.cut(from: NodeID(1), to: NodeID(2))

        try await cluster.partition([leader])
        print("the majority follows \(try await cluster.leader())")
        try await cluster.heal()

        try await cluster.slow(from: NodeID(1), to: NodeID(2), by: .milliseconds(200))

        try await cluster.inject("deafen leader")
    }
}
