import ConclaveNet
import ConclaveTestSupport
import Foundation
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    @Suite("Garbage on the peer port")
    struct GarbageTests {
        /// A connection from peer 2.
        private static func introduced(to server: CarryingServer) throws -> RawClient {
            let client = try RawClient(to: server.address)
            _ = send(HandshakeTests.hello.greeting().encode(), on: client.socket)
            blockUntilReady(client.socket, for: .readable)
            #expect(receive(HandshakeTests.sizeBytes, on: client.socket).1.count == HandshakeTests.sizeBytes)
            let keepalive = framesWithChecksums([[]])
            blockUntilReady(client.socket, for: .readable)
            #expect(receive(keepalive.count, on: client.socket).1 == keepalive)
            return client
        }

        /// Why the server closed an accepted connection.
        private static func ending(_ server: CarryingServer) async -> LinkFailure {
            await server.events.first { if case .peerConnectionEnded(_, let failure) = $0 { failure } else { nil } }
        }

        private static func server() throws -> CarryingServer {
            try CarryingServer(1, peers: [NodeID(2): try freeAddress()])
        }

        @Test("a length of 1 GB closes the connection before its bytes are read")
        func hugeLength() async throws {
            let server = try Self.server()
            let client = try Self.introduced(to: server)
            _ = send([0, 0, 0, 0x40], on: client.socket)
            #expect(client.untilClosed() == [])
            let failure = await Self.ending(server)
            guard case .badFrame(.tooLong(1 << 30, 64 << 20)) = failure else {
                Issue.record("unexpected: \(failure)")
                return
            }
            await server.stop()
        }

        @Test("a long frame closes its connection while another of the same peer is unfinished")
        func unfinishedFrames() async throws {
            let server = try Self.server()
            let header = Array(framesWithChecksums([[UInt8](Data(count: 40 << 20))]).prefix(12))
            let clients = try (0..<2).map { _ in try Self.introduced(to: server) }
            for client in clients {
                _ = send(header, on: client.socket)
                var sentBytes = 0
                while sentBytes < 38 << 20, blockUntilReady(client.socket, for: .writable),
                    case .bytes(let count) = send([UInt8](Data(count: 1 << 20)), on: client.socket)
                { sentBytes += count }
            }
            guard case .tooManyUnfinishedFrames = await Self.ending(server) else {
                Issue.record("not reported as too many frames")
                return
            }
            await server.stop()
            withExtendedLifetime(clients) {}
        }

        @Test("the unfinished frames of strangers leave each peer its memory")
        func framesOfStrangers() {
            let frames = UnfinishedFrames()
            func add(_ bytes: Int, of peer: NodeID?) -> Bool { frames.add(bytes, ownBytes: bytes, of: peer) }
            #expect(add(60 << 20, of: nil) && !add(1 << 20, of: nil))
            #expect(add(60 << 20, of: NodeID(2)))
        }

        @Test("a frame that cannot be decoded closes the connection after earlier frames")
        func badPayload() async throws {
            let server = try Self.server()
            let client = try Self.introduced(to: server)
            _ = send(framesWithChecksums([[5], [CollectingSink.nonsense], [6]]), on: client.socket)
            #expect(client.untilClosed() == [])
            #expect(await server.sink.inbox.next() == .frame([5], from: NodeID(2)))
            guard case .badPayload(let error) = await Self.ending(server), error is BadPayload else {
                Issue.record("not reported as a bad payload")
                return
            }
            await server.stop()
        }

        @Test("half a frame before the end of the stream is not delivered")
        func halfFrame() async throws {
            let server = try Self.server()
            let client = try Self.introduced(to: server)
            _ = send(Array(framesWithChecksums([Array(1...10)]).dropLast(7)), on: client.socket)
            client.socket.shutdown()
            guard case .closed = await Self.ending(server) else {
                Issue.record("not reported as closed")
                return
            }
            await server.stop()
        }

        @Test("another protocol is refused by its first bytes")
        func otherProtocol() async throws {
            let server = try Self.server()
            let client = try RawClient(to: server.address)
            _ = send(Array("GET / HTTP/1.1\r\n\r\n".utf8), on: client.socket)
            #expect(client.untilClosed() == [])
            guard case .refused(.badMagic) = await Self.ending(server) else {
                Issue.record("not reported as a bad magic")
                return
            }
            await server.stop()
        }

        @Test("connections with garbage leak no descriptors and no memory")
        func flood() async {
            // In a process of its own, because other tests use descriptors and memory.
            await #expect(processExitsWith: .success) {
                var generator = TestRandom.seeded()
                let server = try Self.server()
                // Fills pools and buffers.
                try await Self.flood(server, rounds: 100, &generator)
                let descriptors = try openDescriptors()
                let memory = residentBytes()
                try await Self.flood(server, rounds: 400, &generator)
                #expect(try descriptorsReturn(to: descriptors))
                #expect(residentBytes() < memory + 8 * 1024 * 1024)

                let client = try Self.introduced(to: server)
                _ = send(framesWithChecksums([[7, 7]]), on: client.socket)
                _ = await server.sink.inbox.first { $0 == .frame([7, 7], from: NodeID(2)) ? true : nil }
                await server.stop()
            }
        }

        private static func flood(
            _ server: CarryingServer,
            rounds: Int,
            _ generator: inout TestRandom
        ) async throws {
            for round in 0..<rounds {
                let client = try round % 2 == 0 ? RawClient(to: server.address) : introduced(to: server)
                var garbage = generator.bytes(Int.random(in: 1...20_000, using: &generator))
                if round % 2 == 1 {
                    // A valid frame, then a length above the limit.
                    garbage.replaceSubrange(0..<1, with: framesWithChecksums([[5]]) + [0xFF, 0xFF, 0xFF, 0xFF])
                }
                _ = send(garbage, on: client.socket)
                client.socket.shutdown()
                _ = await ending(server)
            }
        }
    }
}
