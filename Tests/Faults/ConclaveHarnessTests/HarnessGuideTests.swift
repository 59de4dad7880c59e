// Examples of Sources/Manual/Testing/TestingOnProcesses.md

import ConclaveHarness
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import HarnessedServer

@Suite("The guide to testing on processes", .admitted(.realTime), .timeLimit(.minutes(5)))
struct HarnessGuideTests {
    let program = "HarnessedServer"

    @Test func aLockOutlivesItsLeaderInTheSimulation() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Locks() }
        try simulation.run {
            let first = try await cluster.submit(.acquire(lock: "printer", owner: "ada"), to: cluster.nodes[0])
            let leader = try #require(cluster.status(of: cluster.nodes[0])?.leader)
            cluster.isolate(leader)
            await simulation.sleep(for: .seconds(3))
            let other = try #require(cluster.nodes.first { $0 != leader })
            let second = try await cluster.submit(.acquire(lock: "printer", owner: "bob"), to: other)
            try #require(first?.owner == "ada" && second?.owner == "ada")
        }
    }

    @Test func aLockOutlivesItsLeaderOnProcesses() async throws {
        try await ProcessCluster.run(program, servers: 3) { cluster in
            let first = try await cluster.ask(cluster.servers[0], "ada", timeout: .seconds(60))
            try await cluster.isolate(cluster.leader())
            let second = try await cluster.ask(cluster.leader(), "bob", timeout: .seconds(60))
            try #require(first == "ada" && second == "ada")
        }
    }
}
