import Conclave
import ConclaveNet
import ConclaveTestSupport
import SocketTestSupport
import Testing

private final class Tally: Sendable {
    let counts = Guarded((bytes: 0, messages: 0, systemMail: 0))
    let isDone = Inbox<Bool>()

    /// Each item of system mail posts the next one.
    func flood(_ actor: ActorHandle) {
        actor.postSystemMail { [self] in
            counts.withLock { $0.systemMail += 1 }
            let least = counts.withLock { min($0.bytes, $0.messages, $0.systemMail) }
            if least < 20 { flood(actor) } else { isDone.add(true) }
        }
    }
}

/// Always has bytes, a message and system mail waiting.
private struct Busy: ConnectionBehavior {
    let connection: Connection
    let client: Socket
    let tally: Tally

    func connectionOpened(_ context: borrowing Context<Void>) {
        _ = send([1], on: client)
        context.myself.send(())
        tally.flood(ActorHandle(context.myself))
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Void>) {
        tally.counts.withLock { $0.bytes += 1 }
        _ = send([1], on: client)
    }

    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
        tally.counts.withLock { $0.messages += 1 }
        context.myself.send(())
    }
}

extension Loopback {
    @Suite("Busy connections") struct BusyConnectionTests {
        @Test("endless bytes, messages and system mail all make progress", .proves("mail-13"), arguments: [1, 2, 16])
        func progress(workers: Int) async throws {
            let system = ActorSystem("busy", workers: workers)
            let tally = Tally()
            let socket = try Socket.listen(on: .loopback(port: 0))
            let client = try RawClient(to: try #require(socket.localAddress)).socket
            try system.spawn { Listener(on: socket) { Busy(connection: $0, client: client, tally: tally) } }
            #expect(await tally.isDone.next())
            await system.shutdown()
        }
    }
}
