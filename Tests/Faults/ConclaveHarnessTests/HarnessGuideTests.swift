// Examples of Sources/Manual/Testing/TestingOnProcesses.md

import ConclaveHarness
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import HarnessedServer

nonisolated struct PrinterModel: SequentialModel {
    let initialState: String? = nil

    func apply(_ caller: String, to owner: inout String?) -> String {
        owner = owner ?? caller
        return owner ?? "free"
    }
}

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

    @Test func thePrinterHasOneOwner() async throws {
        try await ProcessCluster.run(program, servers: 3) { options in
            options.overlapsFaults = true
        } body: { cluster in
            let history = HistoryRecorder<PrinterModel>()
            let clock = { @Sendable in cluster.microseconds }
            cluster.injectFaults(for: .seconds(4))
            try await withThrowingDiscardingTaskGroup { group in
                for (client, name) in ["ada", "bob", "cy"].enumerated() {
                    group.addTask {
                        while cluster.isInjectingFaults {
                            _ = try? await history.record(client: client, key: "printer", name, clock: clock) {
                                try await cluster.request(cluster.servers[client], name, timeout: .seconds(60))
                            }
                            try await Task.sleep(for: .milliseconds(10))
                        }
                    }
                }
            }
            let verdict = LinearizabilityChecker(PrinterModel()).check(history.history)
            try #require(verdict.isPass, "\(verdict)")
        }
    }

    @Test("a simulation records its calls in the same way")
    func recordedInTheSimulation() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Locks() }
        let history = HistoryRecorder<PrinterModel>()
        try simulation.advance(by: .seconds(3))
        cluster.isolate(cluster.nodes[0])
        try simulation.run {
            await simulation.sleep(for: .seconds(10))
            for (name, node) in zip(["ada", "bob", "cy"], cluster.nodes) {
                let clock = { UInt64(simulation.time / .microseconds(1)) }
                _ = try? await history.record(client: 0, key: "printer", name, clock: clock) {
                    try await cluster.submit(.acquire(lock: "printer", owner: name), to: node)?.owner ?? "free"
                }
            }
        }
        let outcomes = history.history.operations.map { "\($0.outcome)".prefix { $0 != "(" } }
        #expect(outcomes == ["failed", "answered", "answered"])
        #expect(LinearizabilityChecker(PrinterModel()).check(history.history).isPass)
    }
}
