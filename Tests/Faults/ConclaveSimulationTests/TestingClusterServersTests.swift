// Examples of Sources/Manual/Testing/TestingServers.md

import Conclave
import ConclaveCluster
import ConclaveNet
import ConclaveSimulation
import ConclaveTestSupport
import Testing

private struct Doubler: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection

    func started(_ context: borrowing Context<Never>) { connection.framing = .lines(limitBytes: 100) }

    func bytesReceived(_ line: [UInt8], _ context: borrowing Context<Never>) throws {
        let number = Int32(String(decoding: line, as: UTF8.self)) ?? 0
        try connection.sendFrame(Array("\(2 * Int(number))".utf8))
    }
}

private nonisolated func startDoubler(in system: ActorSystem) throws {
    let socket = try system.listen(on: .loopback(port: 7400))
    try system.spawn("listener", options: .permanent) {
        Listener(on: socket) { Doubler(connection: $0) }
    }
}

/// The example with a cluster. The target of `TestingServersTests` has no clusters.
@Suite(.admitted(.computing)) struct TestingClusterServersTests {
    @Test func eachServerAnswersAfterFaults() throws {
        try Simulation.explore(seeds: exampleSeeds(2)) { simulation in
            let servers = try SimulatedActorCluster(simulation, servers: 3) { try startDoubler(in: $0.system) }
            servers.injectFaults(for: .seconds(5))
            for server in servers.servers {
                try simulation.eventually("server \(server) answers", within: .seconds(10)) {
                    let client = try await servers.machine(of: server).connect(toPort: 7400)
                    try await client.send("21\n")
                    return try await client.receiveLine() == "42"
                }
            }
        }
    }
}
