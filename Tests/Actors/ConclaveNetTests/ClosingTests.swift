import Conclave
import ConclaveSystem
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Answers the first bytes, and ends.
private struct Download: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection
    let size: Int
    let finishes: Bool
    let actors: Inbox<ActorRef<Never>>

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
        try connection.send([UInt8](repeating: 1, count: size))
        actors.add(context.myself)
        if finishes { connection.finish() } else { context.stop() }
    }
}

extension Loopback {
    @Suite("Closing") struct ClosingTests {
        /// More than a client that does not read can receive, and less than the server's kernel holds.
        private static let size = 300_000

        private static func widen(_ socket: Socket) {
            var bytes = Int32(2 * size)
            setsockopt(socket.descriptor.rawValue, SOL_SOCKET, SO_SNDBUF, &bytes, socklen_t(MemoryLayout<Int32>.size))
        }

        @Test("a listener that is the only owner of its socket can be stopped")
        func onlyOwner() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("owner")
                try system.spawn {
                    Listener(on: try Socket.listen(on: .loopback(port: 0))) {
                        Download(connection: $0, size: 0, finishes: true, actors: Inbox())
                    }
                }
                await system.shutdown()
            }
        }

        @Test(
            "a client that sends after the actor's end still gets the whole reply",
            .proves("connection-3"),
            arguments: testSize(quick: [true], full: [true, false])
        )
        func lateByte(finishes: Bool) async throws {
            let system = ActorSystem("download")
            let actors = Inbox<ActorRef<Never>>()
            let socket = try Socket.listen(on: .loopback(port: 0))
            Self.widen(socket)
            try system.spawn {
                Listener(on: socket) { Download(connection: $0, size: Self.size, finishes: finishes, actors: actors) }
            }
            let client = try RawClient(to: try #require(socket.localAddress))
            _ = send([1], on: client.socket)
            _ = try await actors.next().terminated()
            await system.shutdown()
            _ = send([2], on: client.socket)
            #expect(client.untilClosed()?.count == Self.size)
        }

        @Test("above the limit of closing sockets, a late byte still cuts off no reply", .proves("connection-3"))
        func aboveLimit() async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            Self.widen(listener)
            let client = try RawClient(to: try #require(listener.localAddress))
            let closing = ClosingSockets(interval: .milliseconds(10), stallLimit: .seconds(3600), limit: 0)
            let group = ClosingSockets.Group()
            do {
                let server = try RawClient(acceptedBy: listener)
                server.write(Self.size)
                closing.add(server.socket, to: group, isPromised: true)
            }
            #expect(closing.unacknowledgedBytes(of: group) > 0 && group.excessCount == 1)
            client.write(1)
            #expect(client.read() == Self.size)
            while group.excessCount > 0, !Task.isCancelled { await Task.yield() }
        }

        @Test("a closing socket is released even if the other side never reads or closes", arguments: [0, 1])
        func bounded(limit: Int) async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            Self.widen(listener)
            let client = try RawClient(to: try #require(listener.localAddress))
            weak var closing: Socket?
            blockUntilReady(listener, for: .readable)
            if case .accepted(let socket) = listener.accept() {
                closing = socket
                _ = send([UInt8](repeating: 1, count: Self.size), on: socket)
                #expect(socket.hasUnacknowledgedOutput)
                ClosingSockets(interval: .milliseconds(1), stallLimit: .milliseconds(3), limit: limit)
                    .add(socket, isPromised: true)
            } else {
                Issue.record("no connection")
            }
            while closing != nil, !Task.isCancelled { await Task.yield() }
            #expect(closing == nil)
            withExtendedLifetime(client) {}
        }
    }
}
