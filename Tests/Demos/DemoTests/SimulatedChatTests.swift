import Conclave
import ConclaveActorSimulation
import ConclaveNet
import ConclaveTestSupport
import Testing

@testable import ConclaveChatServerDemo

@Suite(.admitted(.computing)) struct SimulatedChatTests {
    private func server(in simulation: Simulation) throws -> SimulatedMachine {
        try simulation.machine("chat") { machine in
            let socket = try machine.system.listen(on: .loopback(port: 7400))
            let room = machine.system.registry.group("room", of: [UInt8].self)
            try machine.system.spawn { ChatConnection.listener(on: socket, room: room, clients: 100) }
        }
    }

    @Test("a listener hears each line whole and in order, however its bytes are split")
    func lines() throws {
        try Simulation.explore(seeds: testSize(quick: 20, full: 200)) { simulation in
            let server = try server(in: simulation)
            try simulation.run {
                let listener = try await server.connect(toPort: 7400)
                try await listener.send("here\n")
                _ = try await listener.receiveLine()
                let speaker = try await server.connect(toPort: 7400)
                try await speaker.send("one\r\ntwo\n")
                let heard = [try await listener.receiveLine(), try await listener.receiveLine()]
                if heard != ["one", "two"] { simulation.fail("heard \(heard)") }
            }
        }
    }

    @Test("clients that faults cut off leave the room")
    func faults() throws {
        try Simulation.explore(seeds: testSize(quick: 20, full: 200)) { simulation in
            let server = try server(in: simulation)
            server.injectFaults(for: .seconds(5))
            try simulation.run {
                for number in 0..<10 {
                    do {
                        let client = try await server.connect(toPort: 7400)
                        try await client.send("line \(number)\n")
                        let heard = try await client.receiveLine()
                        if heard?.wholeMatch(of: /line \d/) == nil, heard != nil {
                            simulation.fail("heard \(heard ?? "")")
                        }
                    } catch is SocketError {
                        await simulation.sleep(for: .milliseconds(100))
                    }
                }
            }
            try simulation.eventually("the room is empty", within: .seconds(150)) {
                server.openConnections == 0 && server.system.registry.group("room", of: [UInt8].self).count == 0
            }
        }
    }
}
