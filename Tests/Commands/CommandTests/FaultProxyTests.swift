import Conclave
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveCommand
@testable import ConclaveHarness

@Suite("The fault proxy", .admitted(.realTime), .timeLimit(.minutes(2)))
struct FaultProxyTests {
    private static let link = Link(from: NodeID(1), to: NodeID(2))

    private struct Echo: ConnectionBehavior {
        typealias Message = Never
        let connection: Connection
        /// If set, the only answer, after which the connection closes.
        let farewell: [UInt8]?

        func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
            try connection.send(farewell ?? bytes)
            if farewell != nil { connection.finish() }
        }
    }

    /// `body` gets a function that connects to an echo server through the proxy.
    private static func withProxy(
        farewell: [UInt8]? = nil,
        _ body: @escaping @Sendable (FaultProxy, (Link) throws -> RawClient) throws -> Void
    ) async throws {
        let system = ActorSystem.pauseless("proxy", workers: 1)
        let socket = try Socket.listen(on: .loopback(port: 0))
        let address = try #require(socket.localAddress)
        try system.spawn("echo") {
            Listener(on: socket, outputLimitBytes: 32 << 20) { Echo(connection: $0, farewell: farewell) }
        }
        let proxy = try FaultProxy(in: system)
        try await onOwnThread {
            try body(proxy) { link in
                let client = try RawClient("\(proxy.address)")
                try client.send(ProxyRoute(from: link.from.rawValue, to: link.to.rawValue, address: address).line)
                return client
            }
        }
        await system.shutdown()
    }

    /// Gives the proxy's only worker many turns.
    private static func useOtherLink(_ connect: (Link) throws -> RawClient) throws {
        let other = try connect(Link(from: NodeID(3), to: NodeID(2)))
        for _ in 0..<20 { #expect(try other.ask("c") == "c\r\n") }
    }

    @Test("a fault holds replies, even after a half-close", arguments: [LinkCondition.cut, .slow(.seconds(3600))])
    func replies(condition: LinkCondition) async throws {
        try await Self.withProxy { proxy, connect in
            proxy.set(condition, on: Self.link.reversed)
            let client = try connect(Self.link)
            try client.send("a\r\n")
            client.endInput()
            while proxy.links[Self.link]?.bytes != 3 { try Self.useOtherLink(connect) }
            try Self.useOtherLink(connect)
            #expect(proxy.links[Self.link.reversed]?.bytes == 0)
            proxy.healAll()
            #expect(client.readText() == "a\r\n")
            #expect(proxy.links[Self.link.reversed]?.bytes == 3)
        }
    }

    @Test("a cut holds a limited number of connections whose dialers have ended")
    func heldConnections() async throws {
        try await Self.withProxy { proxy, connect in
            proxy.set(.cut, on: Self.link)
            let clients = try (0...FaultProxy.maximumHeld).map { _ in
                let client = try connect(Self.link)
                try client.send("a")
                client.endInput()
                try Self.useOtherLink(connect)
                return client
            }
            #expect(clients[0].read().isEmpty)
            proxy.healAll()
            for client in clients.dropFirst() { #expect(client.readText() == "a") }
        }
    }

    @Test("the end of a stream is delayed and cut like its bytes")
    func delayedEnd() {
        var schedule = LinkSchedule()
        schedule.add(bytes: 5, at: .seconds(1))
        schedule.end(at: .seconds(2))
        #expect(schedule.release(under: .slow(.seconds(3)), at: .seconds(4)) == (5, .seconds(1)))
        #expect(schedule.release(under: .cut, at: .seconds(9)) == (0, nil))
        #expect(!schedule.hasReleasedEnd)
        #expect(schedule.release(under: .healthy, at: .seconds(9)) == (0, nil))
        #expect(schedule.hasReleasedEnd)
    }

    @Test("a cut holds one direction's bytes until it is healed")
    func cut() async throws {
        try await Self.withProxy { proxy, connect in
            let old = try connect(Self.link)
            #expect(try old.ask("a") == "a\r\n")
            proxy.set(.cut, on: Self.link)
            let new = try connect(Self.link)
            for client in [old, new] { try client.send("b\r\n") }
            try Self.useOtherLink(connect)
            #expect(proxy.links[Self.link] == LinkStatus(condition: .cut, bytes: 3))
            proxy.healAll()
            for client in [old, new] { #expect(client.readLine() == "b\r\n") }
            #expect(proxy.links[Self.link] == LinkStatus(condition: .healthy, bytes: 9))
        }
    }

    @Test("a slow link delays bytes, buffers only a few of them, and loses none")
    func slow() async throws {
        try await Self.withProxy { proxy, connect in
            proxy.set(.slow(.milliseconds(50)), on: Self.link)
            let client = try connect(Self.link)
            var random = TestRandom(seed: 1)
            let piece = random.bytes(4099)
            let bytes = (0..<2000).reduce(into: [UInt8]()) { all, _ in all += piece }
            let start = ContinuousClock.now
            Task { try await onOwnThread { try client.send(bytes) } }
            let isIntact = client.read(upTo: bytes.count) == bytes
            #expect(isIntact)
            // 8 MB do not fit into the buffer, so they are delayed in several parts.
            #expect(ContinuousClock.now - start >= .milliseconds(150))
        }
    }

    @Test("a shorter delay does not wait for the timer of a longer one")
    func shorterDelay() async throws {
        try await Self.withProxy { proxy, connect in
            proxy.set(.slow(.seconds(3600)), on: Self.link)
            let client = try connect(Self.link)
            try client.send("a\r\n")
            try Self.useOtherLink(connect)
            proxy.healAll()
            #expect(client.readLine() == "a\r\n")
            proxy.set(.slow(.milliseconds(20)), on: Self.link)
            #expect(try client.ask("b") == "b\r\n")
        }
    }

    // The kernel's buffers decide at which sizes the relay still has output when its input ends.
    @Test("a reply arrives whole if the receiver closes after it", arguments: [4500, 5000, 5500, 6000])
    func lastReply(kilobytes: Int) async throws {
        let size = kilobytes << 10
        try await Self.withProxy(farewell: [UInt8](repeating: 7, count: size)) { _, connect in
            let client = try connect(Self.link)
            try client.send("a")
            var count = 0
            while case let piece = client.read(upTo: 128), !piece.isEmpty { count += piece.count }
            #expect(count == size)
        }
    }

    @Test("a connection closes if its route is garbage, remote or dead")
    func badRoutes() async throws {
        #if os(Linux)
            let unused = try Socket.reservePort()
        #else
            // On macOS, a port that is bound but does not listen ignores connections instead of refusing them.
            let unused = try #require(Socket.listen(on: .loopback(port: 0)).localAddress)
        #endif
        try await Self.withProxy { proxy, _ in
            var random = TestRandom.seeded("badRoutes")
            let lines = [
                "LINK 1 2 127.0.0.2:\(unused.port)\n", "LINK 1 2 127.0.0.1:\(unused.port)\n", "GET / HTTP/1.1\r\n",
            ]
            let garbage = (0..<100).map { Array("LINK 1 2 [::1".utf8.prefix($0 % 14)) + random.bytes(128) }
            for bytes in lines.map({ Array($0.utf8) }) + garbage {
                let client = try RawClient("\(proxy.address)")
                try client.send(bytes)
                #expect(client.read().isEmpty)
            }
        }
    }

    @Test("a thin link passes bytes at its rate, and all of them once it is healed")
    func throttle() {
        var throttle = Throttle()
        // An idle second allows no more than a short burst.
        var passed = throttle.release(adding: 10_000, bitsPerSecond: 8000, at: .seconds(1))
        #expect(passed == 20)
        for step in 1...200 {
            passed += throttle.release(adding: 0, bitsPerSecond: 8000, at: .seconds(1) + Throttle.interval * step)
        }
        #expect(passed == 1020)
        #expect(throttle.release(adding: 5, bitsPerSecond: nil, at: .seconds(2)) == 8985)
    }

    @Test("a full delay line releases bytes late, never early")
    func fullDelayLine() {
        var line = DelayLine()
        for second in 1...2000 { line.add(bytes: 1, at: .seconds(second)) }
        let first = line.release(after: .seconds(10), at: .seconds(2000))
        #expect(first.bytes == DelayLine.maximumArrivals - 1)
        #expect(first.wait == .seconds(10))
        let second = line.release(after: .seconds(10), at: .seconds(2010))
        #expect(first.bytes + second.bytes == 2000)
    }
}
