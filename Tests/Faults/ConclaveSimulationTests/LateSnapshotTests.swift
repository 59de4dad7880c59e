import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveSimulator

private struct Counter: DurableBehavior {
    static let kind = "counter"
    enum Message: Codable { case add(Reply<Int>) }
    var count = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .add(let reply):
            count += 1
            reply(count)
        }
    }
}

@Suite("Snapshots that are written after further entries", .admitted(.computing)) struct LateSnapshotTests {
    @Test("the store agrees with its models")
    func store() throws {
        var options = RaftRunOptions()
        options.workload = StoreWorkload.self
        options.profile = .all
        options.faultPhase = .seconds(5)
        options.hasLateSnapshots = true
        for seed in testSeeds(count: 1) {
            // A snapshot is due after 40 entries.
            #expect(try RaftSimulation.run(seed: seed, options).commits > 40)
        }
    }

    @Test("a durable actor counts each request once")
    func durableActors() throws {
        for seed in testSeeds(count: 1) {
            let simulation = Simulation(seed: seed)
            let servers = try SimulatedActorCluster(
                simulation,
                servers: 3,
                hasLateSnapshots: true,
                setUp: { try $0.host(Counter.self) }
            )
            // A snapshot is due after 100 entries.
            for round in 0..<4 {
                let id = servers.servers[round % 3]
                try simulation.eventually("the server has started", within: .seconds(30)) { [weak servers] in
                    servers?.program(on: id) != nil
                }
                let counters = try #require(servers.program(on: id))
                try simulation.run {
                    for number in 60 * round + 1...60 * round + 60 {
                        let count = try await counters.ask("a", requestID: "\(number)", timeout: .seconds(60)) {
                            .add($0)
                        }
                        #expect(count == number)
                    }
                }
                for id in servers.servers { servers.cutPower(id) }
                for id in servers.servers { try servers.restart(id) }
            }
        }
    }
}
