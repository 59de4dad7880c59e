// Examples of Sources/Manual/Actors/Connections.md
// Examples of Sources/Manual/Reference/Upgrading.md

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

    func receive(_ answer: consuming Message, _ context: borrowing Context<Message>) throws {
        try connection.send(answer)
        connection.finish()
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
    struct Planted: Error {}

    let channel = Channel<UInt8>(capacity: 10)
    private let source: ActorRef<Reply<UInt8?>>?

    init(asks: Bool, in system: ActorSystem) throws {
        source = asks ? try system.spawn { [channel] in JobSource(jobs: channel) } : nil
    }

    /// Sends the next `count` jobs to the other side.
    func forward(_ count: Int, throwing: Bool = false) -> Code {
        Code { _, context in
            func message(_ job: Result<UInt8?, any Error>) -> Code {
                Code { connection, context in
                    try connection.send([job.get() ?? 0])
                    if count > 1 { try forward(count - 1).run(connection, context) }
                    if throwing { throw Planted() }
                }
            }
            if let source {
                context.ask(source, { $0 }) { message($0) }
            } else {
                context.run({ try await channel.receive() }, then: message)
            }
        }
    }
}

extension Loopback {
    /// The clock stands still, so no time limit ends a connection.
    @Suite("Work that a connection begins at its start") struct InitialWorkTests {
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

        @Test("it does not delay the end, nor does work that its results begin", arguments: [true, false], [0, 3])
        func departure(asks: Bool, results: Int) async throws {
            for waitsForOpening in [true, false] {
                let jobs = try Jobs(asks: asks, in: system)
                let client = try connect {
                    Starter(connection: $0, waitsForOpening: waitsForOpening, start: jobs.forward(.max))
                }
                for _ in 0..<results { try await jobs.channel.send(1) }
                #expect(client.read(results) == results)
                client.closeOutput()
                #expect(client.untilClosed() == [])
            }
            await shutdown()
        }

        @Test("it is cancelled while the work of a later message is awaited", arguments: [true, false], [true, false])
        func otherWork(asks: Bool, resultThrows: Bool) async throws {
            let initial = try Jobs(asks: asks, in: system)
            let requested = try Jobs(asks: !asks, in: system)
            let listener = try Socket.listen(on: .loopback(port: 0))
            var options = SpawnOptions()
            options.onFailure = { _ in .resume }
            let actor = try system.connect(toHost: HostAddress(try #require(listener.localAddress)), options: options) {
                Starter(connection: $0, waitsForOpening: true, start: initial.forward(.max, throwing: resultThrows))
            }
            let peer = try RawClient(acceptedBy: listener)
            try await initial.channel.send(1)
            #expect(peer.read(1) == 1)
            actor.send(requested.forward(2))
            await actor.inspect { _ in }
            peer.closeOutput()
            while await actor.inspect({ $0.resource.driver.withLock { $0.life.owner == .running } }) {}
            let progress = Inbox<ActorProgress>()
            actor.send(Code { _, context in progress.add(context.progress) })
            let open = await progress.next()
            try #require(open.awaitsReply == !asks && open.awaitsBackgroundWork == asks)
            for job: UInt8 in [2, 3] { try await requested.channel.send(job) }
            #expect(peer.untilClosed() == [2, 3])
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

        @Test("the guide's server without requests answers after a half-close")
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
    }
}
