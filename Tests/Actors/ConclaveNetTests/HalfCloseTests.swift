// Examples of Sources/Manual/Actors/Connections.md

import Conclave
import SocketTestSupport
import Testing

@testable import ConclaveNet

private struct LongPoll: ConnectionBehavior {
    typealias Message = [UInt8]?
    let connection: Connection
    let news: Channel<[UInt8]>

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        context.run({ [news] in try await news.receive() }) { try? $0.get() }
    }

    func receive(_ item: consuming Message, _ context: borrowing Context<Message>) throws {
        try connection.send(item ?? [])
    }

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) { connection.finish() }
}

private struct Report: ConnectionBehavior {
    typealias Message = [UInt8]
    let connection: Connection
    let reports: Channel<[UInt8]>
    let ends: Inbox<Void>

    func started(_ context: borrowing Context<Message>) {
        context.run({ [reports] in try await reports.receive() }) { (try? $0.get()) ?? [] }
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {}

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) {
        if failure != nil { context.stop() }
        ends.add(())
    }

    func receive(_ answer: Message, _ context: borrowing Context<Message>) throws {
        try connection.send(answer)
        connection.finish()
    }
}

private struct Import: ConnectionBehavior {
    typealias Message = Result<Void, any Error>
    let connection: Connection
    let store: @Sendable ([UInt8]) async throws -> Void
    let openSession: @Sendable () async throws -> Void
    var waiting: [UInt8] = []
    var isBusy = true

    func started(_ context: borrowing Context<Message>) {
        context.run(openSession) { $0 }
    }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        waiting += bytes
        if waiting.count > 1 << 20 { connection.pauseInput() }
        if !isBusy { storeWaiting(context) }
    }

    mutating func receive(_ done: consuming Message, _ context: borrowing Context<Message>) throws {
        try done.get()
        try connection.send(Array("ok\n".utf8))
        storeWaiting(context)
    }

    mutating func storeWaiting(_ context: borrowing Context<Message>) {
        isBusy = !waiting.isEmpty
        if isBusy { context.run({ [store, waiting] in try await store(waiting) }) { $0 } }
        waiting = []
        connection.resumeInput()
    }
}

private struct Duplex: ConnectionBehavior {
    let connection: Connection
    let deliver: @Sendable ([UInt8]) -> Void

    func started(_ context: borrowing Context<[UInt8]>) { connection.pausesInputAutomatically = false }
    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<[UInt8]>) { deliver(bytes) }
    func receive(_ prices: [UInt8], _ context: borrowing Context<[UInt8]>) throws {
        try connection.send(prices)
    }
}

private struct Starter: ConnectionBehavior {
    let connection: Connection
    let waitsForOpening: Bool
    let start: Code

    func started(_ context: borrowing Context<Code>) throws {
        if !waitsForOpening { try start.run(connection, context) }
    }

    func connectionOpened(_ context: borrowing Context<Code>) throws {
        if waitsForOpening { try start.run(connection, context) }
    }

    func receive(_ code: consuming Code, _ context: borrowing Context<Code>) throws {
        try code.run(connection, context)
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Code>) {}
}

private struct JobSource: AsyncBehavior {
    let jobs: Channel<UInt8>

    func receive(_ reply: consuming Reply<UInt8?>, _ context: borrowing Context<Reply<UInt8?>>) async throws {
        reply(try await jobs.receive())
    }
}

/// Lets a connection's actor wait for a byte, with an ask or with background work.
private nonisolated struct Jobs {
    let channel = Channel<UInt8>(capacity: 10)
    private let source: ActorRef<Reply<UInt8?>>?

    init(asks: Bool, in system: ActorSystem) throws {
        source = asks ? try system.spawn { [channel] in JobSource(jobs: channel) } : nil
    }

    /// Sends the next `count` jobs to the other side.
    func forward(_ count: Int) -> Code {
        Code { _, context in
            func message(_ job: Result<UInt8?, any Error>) -> Code {
                Code { connection, context in
                    try connection.send([job.get() ?? 0])
                    if count > 1 { try forward(count - 1).run(connection, context) }
                }
            }
            if let source {
                context.ask(source, timeout: .seconds(3600), { $0 }) { message($0) }
            } else {
                context.run({ try await channel.receive() }, then: message)
            }
        }
    }
}

extension Loopback {
    /// Only the tests move the clock.
    @Suite("A half-close") struct HalfCloseTests {
        private let clock = StoppedClock()
        private let system: ActorSystem

        init() { system = clock.makeSystem() }

        private func shutdown() async {
            clock.resume()
            await system.shutdown()
        }

        private func connect<Accepted: ConnectionBehavior>(
            to makeActor: @escaping @Sendable (Connection) -> Accepted
        ) throws -> RawClient {
            let socket = try Socket.listen(on: .loopback(port: 0))
            try system.spawn { Listener(on: socket, makeActor: makeActor) }
            return try RawClient(to: try #require(socket.localAddress))
        }

        @Test("it cancels no work, however long that takes", arguments: [true, false], [true, false])
        func slowWork(asks: Bool, waitsForOpening: Bool) async throws {
            let jobs = try Jobs(asks: asks, in: system)
            let actors = Inbox<ActorRef<Code>>()
            let start = Code { connection, context in
                try jobs.forward(2).run(connection, context)
                context.subscribe(to: Topic<Int>().events()) { _ in Code { _, _ in } }
                actors.add(context.myself)
            }
            let client = try connect { Starter(connection: $0, waitsForOpening: waitsForOpening, start: start) }
            let actor = await actors.next()
            client.closeOutput()
            while await actor.inspect({ $0.resource.driver.withLock { $0.life.owner == .running } }) {}
            for job: UInt8 in [1, 2] {
                clock.advance(by: .seconds(600))
                await actor.inspect { _ in }
                try await jobs.channel.send(job)
                #expect(client.read(1) == 1)
            }
            #expect(client.ending() == .endOfStream)
            await shutdown()
        }

        @Test("the guide's long poll ends as soon as its client leaves")
        func longPoll() async throws {
            let client = try connect { LongPoll(connection: $0, news: Channel(capacity: 1)) }
            client.write(1)
            client.closeOutput()
            #expect(client.untilClosed() == [])
            await shutdown()
        }

        @Test("a server with its own inputEnded answers after a half-close")
        func answerWithoutRequest() async throws {
            let reports = Channel<[UInt8]>(capacity: 1)
            let ends = Inbox<Void>()
            let client = try connect { Report(connection: $0, reports: reports, ends: ends) }
            client.closeOutput()
            await ends.next()
            try await reports.send([7])
            #expect(client.untilClosed() == [7])
            await shutdown()
        }

        @Test("an import stores what a client has sent before its half-close")
        func session() async throws {
            let session = Channel<Void>(capacity: 1)
            let stored = Guarded<[UInt8]>([])
            let ends = Inbox<Bool>()
            let client = try connect { connection in
                Import(
                    connection: connection,
                    store: { rows in stored.withLock { $0 += rows } },
                    openSession: { [resource = connection.resource] in
                        while resource.driver.withLock({ $0.life.owner == .running }) { await Task.yield() }
                        ends.add(true)
                        try await session.receive()
                    }
                )
            }
            client.write(10)
            client.closeOutput()
            _ = await ends.next()
            try await session.send(())
            #expect(client.untilClosed() == Array("ok\nok\n".utf8))
            #expect(stored.withLock { $0.count } == 10)
            await shutdown()
        }

        @Test("the guide's duplex server takes an upload while its client does not read")
        func duplex() async throws {
            let listener = try Socket.listen(on: .loopback(port: 0))
            let sizes = Inbox<Int>()
            let actor = try system.connect(to: try #require(listener.localAddress)) {
                Duplex(connection: $0) { sizes.add($0.count) }
            }
            let peer = try RawClient(acceptedBy: listener)
            peer.socket.shrinkBuffers()
            actor.send(filler(12 << 20))
            #expect(peer.read(1) == 1)
            var missing = peer.write(1 << 20)
            while missing > 0 { missing -= await sizes.next() }
            actor.kill()
            await shutdown()
        }
    }
}
