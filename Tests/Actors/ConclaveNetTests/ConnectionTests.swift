// Examples of Sources/Manual/Actors/Connections.md

import ConclaveSystem
import ConclaveTestSupport
// The public interface: a listener, and connections whose behaviour a user writes.

import Conclave
import ConclaveNet
import Foundation
import SocketTestSupport
import Testing

/// What the documentation shows.
private enum Documentation {
    struct Echo: ConnectionBehavior {
        typealias Message = Never
        let connection: Connection

        mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
            try connection.send(bytes)
        }
    }

    struct Client: ConnectionBehavior {
        let connection: Connection

        mutating func receive(_ line: [UInt8], _ context: borrowing Context<[UInt8]>) throws {
            try connection.send(line)
        }

        mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<[UInt8]>) {}
    }

    static func serve() async throws {
        let system = ActorSystem("echo")
        let socket = try system.listen(on: .loopback(port: 7400))
        try system.spawn("listener", options: .permanent) {
            Listener(on: socket) { Echo(connection: $0) }
        }
        _ = try await system.terminated()
    }

    static func publicAddress() throws -> SocketAddress {
        let address = try SocketAddress("0.0.0.0:7400", loopbackOnly: false)
        return address
    }

    static func connect(_ system: ActorSystem) throws {
        let client = try system.connect(to: .loopback(port: 7400)) { Client(connection: $0) }
        client.send([1])
    }
}

private struct Lines: ConnectionBehavior {
    enum Message { case idle }
    let connection: Connection

    func restartIdleLimit(_ context: borrowing Context<Message>) {
        context.receiveTimeout(after: .seconds(60)) { .idle }
    }

    func started(_ context: borrowing Context<Message>) {
        connection.framing = .lines(limitBytes: 1000)
        restartIdleLimit(context)
    }

    func receive(_ idle: Message, _ context: borrowing Context<Message>) { context.stop() }

    func bytesReceived(_ line: [UInt8], _ context: borrowing Context<Message>) throws {
        restartIdleLimit(context)
        try connection.sendFrame(line.reversed())
    }
}

private struct Subscriber: ConnectionBehavior {
    typealias Message = Never
    let connection: Connection
    let deliver: @Sendable ([UInt8]) -> Void

    func connectionOpened(_ context: borrowing Context<Never>) throws {
        connection.enableKeepAlive(after: .seconds(20))
        try connection.send(Array("subscribe\n".utf8))
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) { deliver(bytes) }
}

private func subscribe(port: UInt16, in system: ActorSystem, deliver: @escaping @Sendable ([UInt8]) -> Void) throws {
    var options = SpawnOptions(restart: .permanent, backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(10)))
    options.restartsWithoutLimit = true
    try system.connect(toHost: HostAddress("localhost:\(port)"), options: options) {
        Subscriber(connection: $0, deliver: deliver)
    }
}

/// Reports what its connection brings, and runs the test's code.
private struct Probe: ConnectionBehavior {
    /// Code of a test.
    struct Message: Sendable {
        let run: @Sendable (Connection) -> Void
    }

    enum Event {
        case received([UInt8])
        case ended(SocketError?)
    }

    let connection: Connection
    let events: Inbox<Event>
    /// False: the actor lives on after the end of input.
    var stopsAtEnd = true

    mutating func receive(_ code: consuming Message, _ context: borrowing Context<Message>) { code.run(connection) }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        events.add(.received(bytes))
    }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) {
        events.add(.ended(failure))
        if stopsAtEnd { context.stop() }
    }
}

extension Loopback {
    @Suite("Connections of users")
    struct ConnectionTests {
        private let system = ActorSystem("connections", workers: 2)

        /// Starts a listener and returns its address.
        private func listen<Accepted: ConnectionBehavior>(
            makeActor: @escaping @Sendable (Connection) throws -> Accepted
        ) throws -> SocketAddress {
            let socket = try Socket.listen(on: .loopback(port: 0))
            try system.spawn("listener", options: .permanent) {
                Listener(on: socket, makeActor: makeActor)
            }
            return try #require(socket.localAddress)
        }

        /// The next `count` bytes that arrive.
        private func bytes(_ count: Int, _ events: Inbox<Probe.Event>) async throws -> [UInt8] {
            var all: [UInt8] = []
            while all.count < count {
                guard case .received(let more) = await events.next() else { throw SocketError(.receive, code: 0) }
                all += more
            }
            return all
        }

        @Test("bytes arrive in the order sent, in both directions", .proves("connection-1"))
        func order() async throws {
            let address = try listen { Documentation.Echo(connection: $0) }
            let events = Inbox<Probe.Event>()
            let client = try system.connect(to: address) { Probe(connection: $0, events: events) }
            let pieces = (0..<1_000).map { [UInt8](repeating: UInt8($0 % 251), count: 1 + $0 * 7 % 3_000) }
            for piece in pieces { client.send(.init { try? $0.send(piece) }) }
            let all = Array(pieces.joined())
            #expect(try await bytes(all.count, events) == all)
            await system.shutdown()
        }

        @Test("after the other side has closed its half, it still gets the whole reply")
        func halfClose() async throws {
            let address = try listen { Documentation.Echo(connection: $0) }
            let client = try RawClient(to: address)
            // More than the kernel holds, so that most of it still waits when the end of input is seen.
            let request = [UInt8](repeating: 7, count: 12 << 20)
            var sent = 0
            var answer = 0
            while sent < request.count {
                let transfer = send(Array(request[sent..<min(sent + 65536, request.count)]), on: client.socket)
                if case .bytes(let count) = transfer {
                    sent += count
                } else {
                    answer += receive(1 << 20, on: client.socket).1.count
                }
            }
            Foundation.shutdown(client.socket.descriptor.rawValue, Int32(SHUT_WR))
            answer += try #require(client.untilClosed()).count
            #expect(answer == request.count)
            await system.shutdown()
        }

        @Test("a message of any size is accepted, unless the limit already waits")
        func outputFull() async throws {
            let results = Inbox<OutputFull?>()
            let listener = try Socket.listen(on: .loopback(port: 0))
            let silent = try system.connect(to: try #require(listener.localAddress), outputLimitBytes: 100_000) {
                Probe(connection: $0, events: Inbox())
            }
            silent.send(
                .init { connection in
                    for size in [60_000, 20 << 20, 1] {
                        do throws(OutputFull) {
                            try connection.send([UInt8](repeating: 1, count: size))
                            results.add(nil)
                        } catch {
                            results.add(error)
                        }
                    }
                }
            )
            #expect(await results.next() == nil)
            #expect(await results.next() == nil)
            #expect(await results.next()?.limitBytes == 100_000)
            silent.kill()
            await system.shutdown()
        }

        @Test("the guide's server answers lines, and refuses one that is too long")
        func lines() async throws {
            let client = try RawClient(to: listen { Lines(connection: $0) })
            for part in ["ab", "c\n", String(repeating: "x", count: 1001)] {
                _ = send(Array(part.utf8), on: client.socket)
            }
            #expect(client.untilClosed() == Array("cba\n".utf8))
            await system.shutdown()
        }

        @Test("the guide's server drops a client only once it is idle", arguments: [0, 10])
        func idleLimit(lines: Int) async throws {
            let clock = StoppedClock()
            let timed = clock.makeSystem()
            let socket = try Socket.listen(on: .loopback(port: 0))
            try timed.spawn { Listener(on: socket) { Lines(connection: $0) } }
            let client = try RawClient(to: try #require(socket.localAddress))
            for _ in 0..<lines {
                _ = send(Array("a\n".utf8), on: client.socket)
                try #require(client.read(2) == 2)
                clock.advance(by: .seconds(59))
            }
            // Time does not count until the actor has started, or while it runs.
            while !Task.isCancelled, !blockUntilReady(client.socket, for: .readable, timeout: .milliseconds(1)) {
                clock.advance(by: .seconds(1))
            }
            #expect(client.untilClosed() == [])
            clock.resume()
            await timed.shutdown()
            await system.shutdown()
        }

        @Test("the guide's client reconnects after a refusal, and after each end")
        func reconnect() async throws {
            let (reserved, port) = try Socket.reservePort()
            defer { withExtendedLifetime(reserved) {} }
            let failures = Inbox<Void>()
            system.onEvent { if case .actorFailed = $0 { failures.add(()) } }
            let news = Inbox<[UInt8]>()
            try subscribe(port: port, in: system) { news.add($0) }
            await failures.next()
            let listener = try Socket.listen(on: .loopback(port: port))
            for round: UInt8 in 1...2 {
                let server = try RawClient(acceptedBy: listener)
                #expect(server.read(10) == 10)
                _ = send([round], on: server.socket)
                #expect(await news.next() == [round])
            }
            await system.shutdown()
        }

        @Test("finish sends what waits, then ends the actor", .proves("connection-3"))
        func finish() async throws {
            let size = 10 << 20
            let address = try listen { connection in
                try connection.send([UInt8](repeating: 1, count: size))
                connection.finish()
                return Probe(connection: connection, events: Inbox())
            }
            #expect(try RawClient(to: address).untilClosed()?.count == size)
            await system.shutdown()
        }

        @Test("a connection that cannot be made is reported to its actor")
        func refused() async throws {
            let events = Inbox<Probe.Event>()
            try system.connect(to: try freeAddress()) { Probe(connection: $0, events: events) }
            guard case .ended(let failure?) = await events.next() else {
                Issue.record("not reported as a failure")
                return
            }
            #expect(failure.operation == .connect)
            await system.shutdown()
        }

        @Test("bytes that arrived before a connection was lost are still received")
        func lost() async throws {
            let events = Inbox<Probe.Event>()
            let address = try listen { Probe(connection: $0, events: events, stopsAtEnd: false) }
            do {
                let client = try RawClient(to: address)
                _ = send([1, 2, 3], on: client.socket)
            }
            #expect(try await bytes(3, events) == [1, 2, 3])
            guard case .ended = await events.next() else {
                Issue.record("the end was not reported")
                return
            }
            await system.shutdown()
        }

        @Test("the connection closes when its actor fails", .proves("connection-4"))
        func failure() async throws {
            struct Fragile: ConnectionBehavior {
                typealias Message = Never
                let connection: Connection
                mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
                    throw SocketError(.receive, code: 0)
                }
            }
            let address = try listen { Fragile(connection: $0) }
            let client = try RawClient(to: address)
            _ = send([1], on: client.socket)
            #expect(client.untilClosed() == [])
            await system.shutdown()
        }
    }
}
