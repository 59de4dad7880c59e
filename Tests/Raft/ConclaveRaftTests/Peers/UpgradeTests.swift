import ConclaveNet
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    @Suite("Servers of two versions")
    struct UpgradeTests {
        /// Makes a server speak like a build of version 3.
        private static func old(_ configuration: inout TCPTransport.Configuration) {
            configuration.versions = .v3 ... .v3
        }

        @Test("an old and a new server talk, no matter which one connects first", arguments: [true, false])
        func rollingUpgrade(oldIsFirst: Bool) async throws {
            let second = try freeAddress()
            let a = try CarryingServer(1, peers: [NodeID(2): second]) { if oldIsFirst { Self.old(&$0) } }
            let b = try CarryingServer(2, on: second, peers: [NodeID(1): a.address]) {
                if !oldIsFirst { Self.old(&$0) }
            }
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            #expect(await b.sink.inbox.next() == .up(NodeID(1)))
            a.send([1, 2], to: 2)
            b.send([3], to: 1)
            #expect(await b.sink.inbox.next() == .frame([1, 2], from: NodeID(1)))
            #expect(await a.sink.inbox.next() == .frame([3], from: NodeID(2)))
            await a.stop()
            await b.stop()
        }

        @Test("a recorded server of version 3 is answered, and its frames are read")
        func recordedConnection() async throws {
            let server = try CarryingServer(1, peers: [NodeID(2): try freeAddress()])
            let client = try RawClient(to: server.address)
            _ = send(HandshakeTests.oldHello + [2, 0, 0, 0, 7, 8], on: client.socket)
            #expect(await server.sink.inbox.next() == .frame([7, 8], from: NodeID(2)))
            blockUntilReady(client.socket, for: .readable)
            let answer = receive(HandshakeTests.sizeBytes, on: client.socket).1
            // Version 3, and no refusal.
            #expect(answer.count == HandshakeTests.sizeBytes && answer[8..<12] == [3, 0, 0, 0])
            await server.stop()
        }

        @Test("a link to a server of version 3 sends no newer kinds of frames")
        func recordedListener() async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let a = try CarryingServer(1, peers: [NodeID(2): try #require(listener.localAddress)])
            blockUntilReady(listener, for: .readable)
            guard case .accepted(let accepted) = listener.accept() else {
                Issue.record("the link did not connect")
                return
            }
            blockUntilReady(accepted, for: .readable)
            // A server of version 3 looks only at these bytes to decide whether to accept the link.
            #expect(receive(HandshakeTests.sizeBytes, on: accepted).1[8..<12] == [3, 0, 0, 0])
            #expect(send(HandshakeTests.oldHello, on: accepted) == .bytes(HandshakeTests.sizeBytes))
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            a.send([1], to: 2, since: .v4)
            a.send([2], to: 2, since: .v3)
            a.send([3], to: 2)
            var frames: [UInt8] = []
            while frames.count < 10, blockUntilReady(accepted, for: .readable) { frames += receive(99, on: accepted).1 }
            #expect(frames == [1, 0, 0, 0, 2, 1, 0, 0, 0, 3])
            await a.stop()
        }

        @Test("a damaged frame between new servers closes the connection and is reported")
        func damagedFrame() async throws {
            let server = try CarryingServer(1, peers: [NodeID(2): try freeAddress()])
            let client = try RawClient(to: server.address)
            var stream = framesWithChecksums([[5], [6]])
            stream[stream.count - 1] ^= 1
            _ = send(HandshakeTests.hello.greeting().encode() + stream, on: client.socket)
            #expect(await server.sink.inbox.next() == .frame([5], from: NodeID(2)))
            let failure = await server.events.first {
                if case .peerConnectionEnded(_, let failure) = $0 { failure } else { nil }
            }
            guard case .badFrame(.damaged) = failure else {
                Issue.record("unexpected: \(failure)")
                return
            }
            await server.stop()
        }
    }
}
