import ConclaveNet
import Foundation
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveRaft

extension Loopback {
    /// A network that drops packets closes no connection. Links must notice that themselves, and recover at once.
    @Suite("Silent networks")
    struct SilenceTests {
        private static let keepalive = framesWithChecksums([[]])

        /// A server 1 with a link to a socket of the test, which acts as peer 2.
        private static func linked(_ clock: TestClock) async throws -> (CarryingServer, Socket) {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let a = try CarryingServer(1, peers: [NodeID(2): try #require(listener.localAddress)], clock: clock)
            blockUntilReady(listener, for: .readable)
            guard case .accepted(let accepted) = listener.accept() else { throw SocketError(.accept, code: 0) }
            blockUntilReady(accepted, for: .readable)
            #expect(receive(HandshakeTests.sizeBytes, on: accepted).1.count == HandshakeTests.sizeBytes)
            let greeting = HandshakeTests.hello.greeting().encode()
            #expect(send(greeting, on: accepted) == .bytes(HandshakeTests.sizeBytes))
            #expect(await a.sink.inbox.next() == .up(NodeID(2)))
            return (a, accepted)
        }

        /// Waits until the other end of a connection, which is in this process, has read all that was sent to it.
        private static func waitUntilRead(_ socket: Socket) async throws {
            let port = try #require(socket.remoteAddress).port
            let other = (0..<Int32(4096)).first { descriptor in
                var address = sockaddr_in()
                var size = socklen_t(MemoryLayout<sockaddr_in>.size)
                // SAFETY: `size` says how many bytes fit.
                let result = withUnsafeMutablePointer(to: &address) {
                    $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &size) }
                }
                return result == 0 && address.sin_family == AF_INET && address.sin_port == port.bigEndian
            }
            var descriptor = pollfd(fd: try #require(other), events: Int16(POLLIN), revents: 0)
            while poll(&descriptor, 1, 0) != 0 {
                try Task.checkCancellation()
                await Task.yield()
            }
        }

        @Test("a link closes when its peer is silent on an open connection")
        func silentPeer() async throws {
            let clock = TestClock()
            let (a, accepted) = try await Self.linked(clock)
            let time = Task { while true { try await clock.advanceToAlarm() } }
            defer { time.cancel() }
            let failure = await a.events.first { if case .linkFailed(_, let failure, _) = $0 { failure } else { nil } }
            guard case .silent = failure else {
                Issue.record("unexpected: \(failure)")
                return
            }
            #expect(await a.sink.inbox.next() == .down(NodeID(2)))
            withExtendedLifetime(accepted) {}
            await a.stop()
        }

        @Test("a link stays open while its peer answers keepalive frames")
        func answeringPeer() async throws {
            let clock = TestClock()
            let (a, accepted) = try await Self.linked(clock)
            // More often than the link would wait for an answer.
            for _ in 0..<6 {
                try await clock.advanceToAlarm()
                #expect(blockUntilReady(accepted, for: .readable))
                #expect(receive(Self.keepalive.count, on: accepted).1 == Self.keepalive)
                #expect(send(Self.keepalive, on: accepted) == .bytes(Self.keepalive.count))
                try await Self.waitUntilRead(accepted)
            }
            a.send([7], to: 2)
            var received: [UInt8] = []
            while received.last != 7, blockUntilReady(accepted, for: .readable) {
                received += receive(99, on: accepted).1
            }
            #expect(received.last == 7)
            await a.stop()
        }

        @Test("a link with a backlog reads keepalive frames")
        func backlog() async throws {
            let clock = TestClock()
            let (a, accepted) = try await Self.linked(clock)
            // More than the kernel's buffers hold.
            a.send([UInt8](repeating: 7, count: 30_000_000), to: 2)
            var count = 0
            while count < 1000, blockUntilReady(accepted, for: .readable) { count += receive(99, on: accepted).1.count }
            for _ in 0..<6 {
                try await clock.advanceToAlarm()
                #expect(send(Self.keepalive, on: accepted) == .bytes(Self.keepalive.count))
                try await Self.waitUntilRead(accepted)
            }
            await a.stop()
            let ended = await a.sink.endings.next()
            #expect("\(ended)" == "\(LinkFailure.stopped)")
        }

        @Test("a server answers keepalive frames, and closes connections that send none")
        func silentConnection() async throws {
            let a = try CarryingServer(1, peers: [NodeID(2): try freeAddress()]) { $0.peerTimeout = .milliseconds(40) }
            let client = try RawClient(to: a.address)
            _ = send(HandshakeTests.hello.greeting().encode() + Self.keepalive, on: client.socket)
            let answer = try #require(client.untilClosed())
            #expect(Array(answer.dropFirst(HandshakeTests.sizeBytes)) == Self.keepalive)
            let isSilent: Bool = await a.events.first {
                if case .peerConnectionEnded(NodeID(2), .silent) = $0 { true } else { nil }
            }
            #expect(isSilent)
            await a.stop()
        }

        #if os(Linux)
            /// A listener whose queue is full. The kernel drops the first packet of further connections.
            private static func fullListener() throws -> (Socket, RawClient) {
                let listener = try Socket.listen(on: .loopback(port: 0), backlog: 0)
                return (listener, try RawClient(to: try #require(listener.localAddress)))
            }

            /// The local port of the attempt to connect that is in progress.
            private static func portOfAttempt(to address: SocketAddress) async throws -> UInt16 {
                let remote = ":" + String(Int(address.port) + 0x10000, radix: 16, uppercase: true).dropFirst()
                while true {
                    // `String(contentsOfFile:)` reads only the first page of such a file.
                    let file = try FileHandle(forReadingFrom: URL(filePath: "/proc/self/net/tcp"))
                    let table = String(decoding: try file.readToEnd() ?? Data(), as: UTF8.self)
                    for line in table.split(separator: "\n") {
                        let fields = line.split(separator: " ")
                        // 02 means that the first packet was not answered.
                        guard fields.count > 3, fields[2].hasSuffix(remote), fields[3] == "02" else { continue }
                        return try #require(UInt16(fields[1].suffix(4), radix: 16))
                    }
                    await Task.yield()
                }
            }

            @Test("an attempt to connect whose first packet is lost is soon repeated")
            func lostFirstPacket() async throws {
                let (listener, first) = try Self.fullListener()
                let a = try CarryingServer(1, peers: [NodeID(2): try #require(listener.localAddress)]) {
                    $0.peerTimeout = .milliseconds(100)
                }
                let failure = await a.events.first {
                    if case .linkFailed(_, let failure, _) = $0 { failure } else { nil }
                }
                guard case .timeout = failure else {
                    Issue.record("unexpected: \(failure)")
                    return
                }
                withExtendedLifetime(first) {}
                await a.stop()
            }

            @Test("a link tries again at once when its peer connects")
            func peerIsBack() async throws {
                let (listener, first) = try Self.fullListener()
                let a = try CarryingServer(1, peers: [NodeID(2): try #require(listener.localAddress)]) {
                    // The link alone would try again after an hour.
                    $0.peerTimeout = .seconds(7200)
                }
                let port = try await Self.portOfAttempt(to: try #require(listener.localAddress))
                // Makes room in the queue.
                guard case .accepted = listener.accept() else {
                    Issue.record("no client had connected")
                    return
                }
                let peer = try RawClient(to: a.address)
                _ = send(HandshakeTests.hello.greeting().encode(), on: peer.socket)
                #expect(blockUntilReady(listener, for: .readable))
                guard case .accepted(let accepted) = listener.accept() else {
                    Issue.record("the link did not connect")
                    return
                }
                #expect(accepted.remoteAddress?.port != port, "it waited for the kernel to send the first packet again")
                withExtendedLifetime(first) {}
                await a.stop()
            }
        #endif
    }
}
