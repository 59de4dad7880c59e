// Examples of Sources/Manual/Testing/TestingServers.md

import Conclave
import ConclaveActorSimulation
import ConclaveNet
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

@Suite(.admitted(.computing)) struct TestingServersTests {
    @Test func linesAreDoubled() throws {
        try Simulation.explore(seeds: exampleSeeds(20)) { simulation in
            let server = try simulation.machine("server") { try startDoubler(in: $0.system) }
            try simulation.run {
                let client = try await server.connect(toPort: 7400)
                try await client.send("1\n21\n")
                let answers = [try await client.receiveLine(), try await client.receiveLine()]
                if answers != ["2", "42"] { simulation.fail("wrong answers: \(answers)") }
            }
        }
    }

    @Test func faultsLeakNoConnection() throws {
        try Simulation.explore(seeds: exampleSeeds(50)) { simulation in
            let server = try simulation.machine("server") { try startDoubler(in: $0.system) }
            server.injectFaults(for: .seconds(10))
            try simulation.run {
                var number = 1
                while number <= 10 {
                    do {
                        let client = try await server.connect(toPort: 7400)
                        try await client.send("\(number)\n")
                        guard let answer = try await client.receiveLine() else { continue }
                        if answer != "\(2 * number)" { simulation.fail("\(number) is answered with \(answer)") }
                        number += 1
                    } catch is SocketError {
                        await simulation.sleep(for: .milliseconds(100))
                    }
                }
            }
            try simulation.eventually("all connections are closed", within: .seconds(150)) {
                server.openConnections == 0
            }
        }
    }
}
