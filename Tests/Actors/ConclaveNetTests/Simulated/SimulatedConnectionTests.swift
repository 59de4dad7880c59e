import Conclave
import ConclaveActorSimulation
import ConclaveNet
import ConclaveSystem
import ConclaveTestSupport
import SocketTestSupport
import Synchronization
import Testing

private final class Chunks: Sendable {
    let all = Mutex<[[UInt8]]>([])
}

extension Simulation {
    fileprivate func server(_ hooks: Hooks = Hooks()) throws -> SimulatedMachine {
        try machine("server") { machine in
            let socket = try machine.system.listen(on: .loopback(port: 7400))
            try machine.system.spawn { Listener(on: socket) { Hooked(connection: $0, hooks: hooks) } }
        }
    }

    fileprivate func echo() throws -> SimulatedMachine {
        try server(Hooks(received: { connection, bytes, _ in try connection.send(bytes) }))
    }
}

/// How a read to the end of the stream ends.
private func ending(of client: SimulatedClient) async -> Errno? {
    do { _ = try await client.receive(count: .max) } catch { return (error as? SocketError).map { Errno($0.code) } }
    return nil
}

@Suite(.admitted(.computing)) struct SimulatedConnectionTests {
    @Test("seeds split a stream at each byte, and join writes")
    func chunks() throws {
        var splits: Set<Int> = []
        var hasJoined = false
        for seed: UInt64 in 0..<50 {
            let simulation = Simulation(seed: seed)
            let chunks = Chunks()
            let server = try simulation.server(
                Hooks(received: { _, bytes, _ in chunks.all.withLock { $0.append(bytes) } })
            )
            try simulation.run {
                let client = try await server.connect(toPort: 7400)
                for start: UInt8 in [0, 6] { try await client.send(Array(start..<start + 6)) }
            }
            try simulation.advance(by: .seconds(1))
            let all = chunks.all.withLock { $0 }
            #expect(Array(all.joined()) == Array(0..<12))
            splits.formUnion(all.map { Int($0[0]) })
            hasJoined = hasJoined || all.count == 1
        }
        #expect(splits == Set(0..<12) && hasJoined)
    }

    @Test("an echo of 1 MB arrives unchanged, and a seed repeats its steps", arguments: testSeeds(count: 3))
    func largeEcho(seed: UInt64) throws {
        let bytes = Array(repeatElement(Array(UInt8(0)...250), count: 4_000).joined())
        try Simulation.twice(seed: seed) { simulation in
            let server = try simulation.echo()
            let answer = try simulation.run {
                let client = try await server.connect(toPort: 7400)
                try await client.send(bytes)
                client.closeOutput()
                return try await client.receive(count: .max)
            }
            let isEqual = answer == bytes
            #expect(isEqual)
        }
    }

    @Test("keepalive ends the connection of a vanished client at its time", arguments: [(60, 120), (5, 65)])
    func keepAlive(idle: Int, end: Int) throws {
        let simulation = Simulation(seed: 1)
        let hooks = Hooks()
        let server = try simulation.server(hooks)
        try simulation.run {
            let client = try await server.connect(toPort: 7400)
            let actor = await hooks.opened.next()
            client.vanish()
            if idle != 60 { await actor.inspect { $0.enableKeepAlive(after: .seconds(idle)) } }
        }
        try simulation.advance(by: .seconds(end - 1))
        #expect(server.openConnections == 1)
        try simulation.advance(by: .seconds(2))
        #expect(server.openConnections == 0)
    }

    @Test("a crash closes or resets a connection, or leaves it to time out")
    func crash() throws {
        var endings: Set<Int32?> = []
        for seed: UInt64 in 0..<20 {
            let simulation = Simulation(seed: seed)
            let hooks = Hooks()
            let server = try simulation.server(hooks)
            let client = try simulation.run { try await server.connect(toPort: 7400) }
            try simulation.settle()
            server.crash()
            #expect(server.openConnections == 0)
            endings.insert(try simulation.run { await ending(of: client)?.rawValue })
            let error = #expect(throws: SocketError.self) {
                try simulation.run { try await server.connect(toPort: 7400) }
            }
            #expect(error?.code == Errno.connectionRefused.rawValue)
        }
        #expect(endings == [nil, Errno.connectionReset.rawValue, Errno.timedOut.rawValue])
    }

    @Test("a killed actor resets its connection, and a client's reset ends an actor")
    func resets() throws {
        let simulation = Simulation(seed: 1)
        let hooks = Hooks()
        let server = try simulation.server(hooks)
        try simulation.run {
            let client = try await server.connect(toPort: 7400)
            await hooks.opened.next().kill()
            #expect(await ending(of: client) == .connectionReset)
            try await server.connect(toPort: 7400).reset()
        }
        try simulation.advance(by: .seconds(1))
        #expect(server.openConnections == 0)
    }

    @Test("an actor connects to another machine by its address or its name", arguments: [false, true])
    func dials(byName: Bool) throws {
        let simulation = Simulation(seed: 2)
        let server = try simulation.echo()
        let chunks = Chunks()
        let hooks = Hooks(received: { _, bytes, _ in chunks.all.withLock { $0.append(bytes) } })
        let system = try simulation.machine("client") { _ in }.system
        let actor =
            try byName
            ? system.connect(toHost: HostAddress("server:7400")) { Hooked(connection: $0, hooks: hooks) }
            : system.connect(to: server.address(port: 7400)) { Hooked(connection: $0, hooks: hooks) }
        actor.send(Code { connection, _ in try connection.send([1, 2, 3]) })
        try simulation.advance(by: .seconds(1))
        #expect(chunks.all.withLock { Array($0.joined()) } == [1, 2, 3])
    }

    @Test("a port is in use until its socket closes")
    func portInUse() throws {
        let simulation = Simulation(seed: 1)
        let system = try simulation.machine("server") { _ in }.system
        var socket: Socket? = try system.listen(on: .loopback(port: 0))
        let address = try #require(socket?.localAddress)
        let error = #expect(throws: SocketError.self) { try system.listen(on: address) }
        #expect(error?.isAddressInUse == true)
        socket = nil
        #expect(try system.listen(on: address).localAddress == address)
        withExtendedLifetime(simulation) {}
    }

    @Test("a real socket fails the run, and the message names the remedy")
    func realSocket() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { simulation in
                let socket = try Socket.listen(on: .loopback(port: 0))
                let system = try simulation.machine("server") { _ in }.system
                try system.spawn { Listener(on: socket) { Hooked(connection: $0, hooks: Hooks()) } }
            }
        }
        #expect("\(failure.cause)".contains("server uses a real socket. Open it with system.listen(on:)"))
    }
}
