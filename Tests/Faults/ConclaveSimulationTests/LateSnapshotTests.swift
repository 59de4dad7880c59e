import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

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

    @Test("a durable actor counts each request once")
    func durableActors() throws {
        for seed in testSeeds(count: 1) {
            let simulation = Simulation(seed: seed)
            let servers = try SimulatedActorCluster(
                simulation,
                servers: 3,
                setUp: { try $0.host(Counter.self) }
            )
            // A snapshot is due after at most 100 entries.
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
