import Conclave
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Sends back what it receives, and reports the size of its buffers after that turn.
private struct Reporter: ConnectionBehavior {
    struct Message {}

    let connection: Connection
    let sizes: Inbox<Int>

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        sizes.add(connection.allocatedBytes)
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) throws {
        try connection.send(bytes)
        context.myself.send(Message())
    }
}

extension Loopback {
    @Suite("Quiet connections") struct QuietConnectionTests {
        @Test("a connection frees its buffers after large exchanges", arguments: [1, 40])
        func largeBuffers(rounds: Int) async throws {
            let server = try HookServer(Hooks(received: { connection, bytes, _ in try connection.send(bytes) }))
            let (client, actor) = try await server.connect()
            for _ in 0..<rounds {
                client.write(50_000)
                #expect(client.read(50_000) == 50_000)
            }
            while await actor.inspect({ $0.allocatedBytes }) > 0 { try Task.checkCancellation() }
            await server.system.shutdown()
            withExtendedLifetime(client) {}
        }

        @Test("a connection keeps no buffers after a short exchange")
        func noBuffers() async throws {
            let system = ActorSystem("quiet", workers: 1)
            let sizes = Inbox<Int>()
            let socket = try Socket.listen(on: .loopback(port: 0))
            try system.spawn { Listener(on: socket) { Reporter(connection: $0, sizes: sizes) } }
            let client = try RawClient(to: try #require(socket.localAddress))
            _ = send([7], on: client.socket)
            #expect(await sizes.next() == 0)
            await system.shutdown()
            withExtendedLifetime(client) {}
        }
    }
}
