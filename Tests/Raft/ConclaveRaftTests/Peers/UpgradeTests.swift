import ConclaveNet
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    @Suite("Servers of two versions")
    struct UpgradeTests {
        private static func greeting(_ oldest: UInt16, _ newest: UInt16) -> [UInt8] {
            let versions = ProtocolVersion(rawValue: oldest)...ProtocolVersion(rawValue: newest)
            return HandshakeTests.hello.greeting(versions: versions).encode()
        }

        /// A server 1 whose link gets `answer` from a socket of the test.
        private static func linking(answer: [UInt8]) throws -> (CarryingServer, Socket) {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let server = try CarryingServer(1, peers: [NodeID(2): try #require(listener.localAddress)])
            blockUntilReady(listener, for: .readable)
            guard case .accepted(let accepted) = listener.accept() else { throw SocketError(.accept, code: 0) }
            blockUntilReady(accepted, for: .readable)
            #expect(receive(HandshakeTests.sizeBytes, on: accepted).1[8..<16] == [9, 0, 0, 0, 9, 0, 0, 0])
            #expect(send(answer, on: accepted) == .bytes(answer.count))
            return (server, accepted)
        }

        @Test("a server that also speaks other protocols is linked in both directions", arguments: [3, 9] as [UInt16])
        func widerRange(oldest: UInt16) async throws {
            let greeting = Self.greeting(oldest, oldest + 6)
            let (server, accepted) = try Self.linking(answer: greeting)
            #expect(await server.sink.inbox.next() == .up(NodeID(2)))
            let client = try RawClient(to: server.address)
            _ = send(greeting + framesWithChecksums([[7, 8]]), on: client.socket)
            #expect(await server.sink.inbox.next() == .frame([7, 8], from: NodeID(2)))
            withExtendedLifetime(accepted) {}
            await server.stop()
        }

        @Test("a server of protocol 8 is refused in both directions, with the remedy")
        func olderServer() async throws {
            let (server, accepted) = try Self.linking(answer: Self.greeting(3, 8))
            let outbound = await server.events.first {
                if case .linkFailed(_, .refused(let refusal), _) = $0 { refusal } else { nil }
            }
            let client = try RawClient(to: server.address)
            _ = send(Self.greeting(3, 8), on: client.socket)
            // The range and the verdict, from which the older server makes its own message.
            #expect(try #require(client.untilClosed())[8..<14] == [9, 0, 2, 0, 9, 0])
            let inbound = await server.events.first {
                if case .peerConnectionEnded(_, .refused(let refusal)) = $0 { refusal } else { nil }
            }
            #expect(outbound == .version && inbound == .version)
            #expect("\(inbound)".contains("upgrade the older server"))
            withExtendedLifetime(accepted) {}
            await server.stop()
        }

        @Test("a damaged frame closes the connection and is reported")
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
