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
        sizes.add(connection.io.received.allocatedBytes + connection.io.outgoing.allocatedBytes)
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) throws {
        try connection.send(bytes)
        context.myself.send(Message())
    }
}

extension Loopback {
    @Suite("Quiet connections") struct QuietConnectionTests {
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
