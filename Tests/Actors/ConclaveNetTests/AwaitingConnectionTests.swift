// Examples of Sources/Manual/Actors/Connections.md

import Conclave
import ConclaveTestSupport
import SocketTestSupport
import Foundation
import Testing

@testable import ConclaveNet

private struct Tally: AsyncConnectionBehavior {
    typealias Message = Never
    let connection: Connection
    let counter: ActorRef<Reply<Int>>

    func started(_ context: borrowing Context<Never>) { connection.framing = .lines(limitBytes: 1000) }

    func bytesReceived(_ line: [UInt8], _ context: borrowing Context<Never>) async throws {
        let count = try await counter.ask { $0 }
        try connection.sendFrame(Array("\(count)".utf8))
    }
}

private struct Import: AsyncConnectionBehavior {
    typealias Message = Never
    let connection: Connection
    let store: @Sendable ([UInt8]) async throws -> Void
    let openSession: @Sendable () async throws -> Void

    func started(_ context: borrowing Context<Never>) async throws {
        try await openSession()
        try connection.send(Array("ok\n".utf8))
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) async throws {
        try await store(bytes)
        try connection.send(Array("ok\n".utf8))
    }
}

private func listen(on socket: Socket, _ counter: ActorRef<Reply<Int>>) -> Listener<Tally> {
    let options = SpawnOptions(mailbox: .bounded(1000, overflow: .suspendSender))
    let listener = Listener(on: socket, connectionOptions: options) { Tally(connection: $0, counter: counter) }
    return listener
}

private struct Counter: Behavior {
    var count = 0

    mutating func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
        count += 1
        reply(count)
    }
}

/// Runs `body` in one hook, and reports its input and its end.
private struct Waiter: AsyncConnectionBehavior {
    enum Place: CaseIterable { case started, opened, message, input }

    let connection: Connection
    let place: Place
    var events = Inbox<String>()
    let body: @Sendable (Connection) async throws -> Void

    func started(_ context: borrowing Context<Int>) async throws {
        connection.socket?.shrinkBuffers()
        if place == .started { try await body(connection) }
        if place == .message { context.myself.send(0) }
    }

    func connectionOpened(_ context: borrowing Context<Int>) async throws {
        if place == .opened { try await body(connection) }
    }

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws {
        try await body(connection)
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Int>) async throws {
        events.add(String(decoding: bytes, as: UTF8.self))
        if place == .input { try await body(connection) }
    }

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Int>) async {
        await Task.yield()
        events.add(failure == nil ? "ended" : "lost")
        connection.finish()
    }
}

extension Loopback {
    @Suite("Connections whose handlers await") struct AwaitingConnectionTests {
        private let site = ConnectionSite()
        private let gate = Inbox<Void>()

        @Test("the guide's server answers requests in order, also after a half-close", .proves("connection-6"))
        func tally() async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            let counter = try site.system.spawn { Counter() }
            try site.system.spawn { listen(on: socket, counter) }
            let client = try RawClient(to: try #require(socket.localAddress))
            client.say(String(repeating: "\n", count: 500))
            client.closeOutput()
            #expect(client.textUntilClosed() == (1...500).map { "\($0)\n" }.joined())
            await site.system.shutdown()
        }

        @Test("an import stores input that has ended before its session opens", .proves("connection-6"))
        func importing() async throws {
            let stored = Inbox<[UInt8]>()
            let client = try site.listen { [gate] in
                Import(connection: $0, store: { stored.add($0) }, openSession: { await gate.next() })
            }
            client.say("a")
            client.closeOutput()
            gate.add(())
            #expect(client.textUntilClosed() == "ok\nok\n")
            #expect(await stored.next() == [97])
            await site.system.shutdown()
        }

        @Test(
            "output and its end leave while the handler awaits",
            .proves("connection-7"),
            arguments: Waiter.Place.allCases,
            [1, 4 << 20]
        )
        private func outputLeaves(_ place: Waiter.Place, size: Int) async throws {
            let client = try site.listen { [gate] in
                Waiter(connection: $0, place: place) { connection in
                    try connection.send(filler(size))
                    await gate.next()
                    connection.closeOutput()
                    await gate.next()
                }
            }
            client.say("a")
            #expect(client.read(size) == size)
            gate.add(())
            #expect(client.untilClosed() == [])
            gate.add(())
            client.closeOutput()
            #expect(await site.exits.next().isNormal)
            await site.system.shutdown()
        }

        @Test(
            "output leaves while the handler awaits on another executor",
            .proves("connection-7"),
            arguments: Watcher.allCases
        )
        func otherExecutor(_ watcher: Watcher) async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            let events = try watcher.make(for: site.system)
            let make: @Sendable (Connection) -> Waiter = { [gate] in
                Waiter(connection: $0, place: .input) { connection in
                    try await withTaskExecutorPreference(globalConcurrentExecutor) {
                        for _ in 0..<2 {
                            try connection.send(filler(4 << 20))
                            await gate.next()
                        }
                    }
                }
            }
            try site.system.spawn { Listener(on: socket, 1, 16 << 20, events: events, { _ in }, make) }
            let client = try RawClient(to: try #require(socket.localAddress))
            client.say("a")
            for _ in 0..<2 {
                #expect(client.read(4 << 20) == 4 << 20)
                gate.add(())
            }
            client.closeOutput()
            #expect(client.ending() == .endOfStream)
            await site.system.shutdown()
        }

        @Test("a stop that cancels a handler in the middle of its answer resets", .proves("connection-5"))
        func cutShort() async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            let listener = try site.system.spawn(options: SpawnOptions(onStop: .cancelHandler)) {
                Listener(on: socket) {
                    Waiter(connection: $0, place: .input) { connection in
                        try connection.send([1])
                        try await Task.sleep(for: .seconds(600))
                    }
                }
            }
            let client = try RawClient(to: try #require(socket.localAddress))
            client.say("a")
            #expect(client.read(1) == 1)
            listener.stop()
            #expect(client.ending() == .failed(SocketError(.receive, code: ECONNRESET)))
            await site.system.shutdown()
        }

        @Test("a message that the last handler sends to its actor precedes the end", .proves("connection-6"))
        func ownMessage() async throws {
            struct Later: AsyncConnectionBehavior {
                let connection: Connection
                let gate: Inbox<Void>

                func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<[UInt8]>) async throws {
                    try connection.send([1])
                    await gate.next()
                    context.myself.send(bytes)
                }

                func receive(_ bytes: consuming [UInt8], _ context: borrowing Context<[UInt8]>) throws {
                    try connection.send(bytes)
                }
            }
            let client = try site.listen { [gate] in Later(connection: $0, gate: gate) }
            client.say("a")
            #expect(client.read(1) == 1)
            client.closeOutput()
            gate.add(())
            #expect(client.textUntilClosed() == "a")
            await site.system.shutdown()
        }

        @Test("a stop warns of the frames that its actor has not received")
        func unreadFrames() async throws {
            let counts = Inbox<String?>()
            site.system.onLog { if $0.fields["event"] == "inputDropped" { counts.add($0.fields["count"]) } }
            let events = Inbox<String>()
            let client = try site.listen {
                $0.framing = .lines(limitBytes: 10)
                return Waiter(connection: $0, place: .input, events: events) { $0.pauseInput() }
            }
            client.say("a\nb\nc\n")
            #expect(await events.next() == "a")
            await site.system.shutdown()
            #expect(await counts.next() == "4")
        }

        @Test("an outgoing connection opens and sends while started awaits", .proves("connection-7"))
        func outgoing() async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            let port = try #require(socket.localAddress?.port)
            let events = Inbox<String>()
            try site.system.connect(toHost: HostAddress("127.0.0.1:\(port)")) { [gate] in
                Waiter(connection: $0, place: .started, events: events) { connection in
                    try connection.send([1])
                    await gate.next()
                }
            }
            let server = try RawClient(acceptedBy: socket)
            #expect(server.read(1) == 1)
            server.say("a")
            gate.add(())
            #expect(await events.next() == "a")
            await site.system.shutdown()
        }

        @Test("a loss does not cancel a handler, and is reported after it", .proves("connection-6"))
        func loss() async throws {
            let events = Inbox<String>()
            var client: RawClient? = try site.listen { [gate] in
                Waiter(connection: $0, place: .input, events: events) { connection in
                    await gate.next()
                    try connection.send([1])
                    await Task.yield()
                    events.add("returned")
                }
            }
            client?.say("a")
            #expect(await events.next() == "a")
            client?.socket.resetWhenClosed()
            client = nil
            gate.add(())
            #expect(await events.next() == "returned")
            #expect(await events.next() == "lost")
            await site.system.shutdown()
        }

        @Test("a stop waits for the handler and its output", .proves("connection-5"))
        func stop() async throws {
            let events = Inbox<String>()
            let client = try site.listen { [gate] in
                Waiter(connection: $0, place: .input, events: events) { connection in
                    await gate.next()
                    try connection.send(filler(2 << 20))
                }
            }
            client.say("a")
            _ = await events.next()
            async let shutdown: Void = { [system = site.system] in _ = await system.shutdown() }()
            gate.add(())
            #expect(client.read(2 << 20) == 2 << 20)
            #expect(client.ending() == .endOfStream)
            await shutdown
        }

        @Test("a kill during an await resets the connection", .proves("connection-4", "connection-5"))
        func kill() async throws {
            let socket = try Socket.listen(on: .loopback(port: 0))
            let actor = try site.system.connect(to: try #require(socket.localAddress)) {
                Waiter(connection: $0, place: .opened) { connection in
                    try connection.send([1])
                    try await Task.sleep(for: .seconds(3600))
                }
            }
            let server = try RawClient(acceptedBy: socket)
            #expect(server.read(1) == 1)
            actor.kill()
            guard case .failed = server.ending() else { throw SocketError(.receive, code: 0) }
            await site.system.shutdown()
        }
    }
}
