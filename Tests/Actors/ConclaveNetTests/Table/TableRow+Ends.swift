import Conclave
import SocketTestSupport
import Testing

@testable import ConclaveNet

/// Gives each job to the oldest asker that still waits.
private struct JobQueue: Behavior {
    enum Message {
        case put(UInt8)
        case take(Reply<UInt8>)
        case countTakers(Reply<Int>)
    }

    var jobs: [UInt8] = []
    var takers: [Reply<UInt8>] = []

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        takers.removeAll { !$0.isAwaited }
        switch consume message {
        case .put(let job): jobs.append(job)
        case .take(let reply): takers.append(reply)
        case .countTakers(let reply): reply(takers.count)
        }
        while !jobs.isEmpty, !takers.isEmpty { takers.removeFirst()(jobs.removeFirst()) }
    }
}

extension ActorRef<JobQueue.Message> {
    fileprivate func waitForTakers(_ count: Int) async throws { while try await ask({ .countTakers($0) }) != count {} }

    /// Takes a job with `context.ask` or with `context.run`.
    fileprivate func take(asks: Bool, _ context: borrowing Context<Code>, then: @escaping @Sendable (UInt8) -> Code) {
        let message: @Sendable (Result<UInt8, any Error>) -> Code = { job in
            (try? job.get()).map(then) ?? Code { _, _ in }
        }
        if asks {
            context.ask(self, { .take($0) }) { message($0) }
        } else {
            context.run({ try await ask { .take($0) } }, then: message)
        }
    }
}

// The servers whose clients leave, or close their half early.
extension TableRow {
    /// Each actor follows a room's events for as long as it lives. A listener for ten serves thirty clients in turn.
    static func chat(_ name: String, talks: Bool, subscribes: Bool) -> Self {
        Self(testDescription: name) { site in
            let room = Topic<UInt8>()
            let server = try site.serve(connections: 10, finishesAtEnd: !subscribes) {
                Script(
                    started: Code { connection, context in
                        try connection.send([0])
                        if subscribes {
                            context.subscribe(to: room.events()) { _ in Code { _, _ in } }
                        } else {
                            context.run({ for await _ in room.events() {} }) { _ in Code { _, _ in } }
                        }
                    }
                )
            }
            for _ in 0..<30 {
                let client = try await server.connect().client
                if talks { await client.write(6) }
                client.closeOutput()
                #expect(await client.untilClosed() == [0])
            }
        }
    }

    enum Consumer {
        case silent
        /// It sends a greeting.
        case greets
        case acknowledges
        /// Its actor returns the jobs that it has not acknowledged.
        case requeues
        /// Its actor takes the next job only after an acknowledgement.
        case givesCredit
    }

    /// Each actor takes jobs for its client. Five of six clients leave, and the sixth gets all ten later jobs.
    static func pull(_ name: String, asks: Bool, _ consumer: Consumer) -> Self {
        Self(testDescription: name) { site in
            let first: UInt8 = 200
            let queue = try site.system.spawn { JobQueue() }
            let server = try site.serve(finishesAtEnd: true) {
                let open = Pile()
                @Sendable func pull(_ context: borrowing Context<Code>) {
                    queue.take(asks: asks, context) { job in
                        Code { connection, context in
                            if consumer == .requeues { open.add(job) }
                            try connection.send([job])
                            if consumer != .givesCredit || job != first { pull(context) }
                        }
                    }
                }
                return Script(
                    started: Code { _, context in pull(context) },
                    received: { _, _, context in
                        _ = open.takeAll()
                        if consumer == .givesCredit { pull(context) }
                    },
                    stopping: { for job in open.takeAll() { queue.send(.put(job)) } }
                )
            }
            let clients = try await server.connect(6).map(\.client)
            try await queue.waitForTakers(6)
            if consumer == .greets { for client in clients { await client.write(6) } }
            if consumer != .silent, consumer != .greets {
                for _ in clients { queue.send(.put(first)) }
                for client in clients { #expect(await client.read(1) == 1) }
                for client in clients { await client.write(1) }
            }
            for client in clients[1...] {
                client.closeOutput()
                #expect(await client.untilClosed() == [])
            }
            try await queue.waitForTakers(1)
            for job: UInt8 in 1...10 { queue.send(.put(job)) }
            #expect(await clients[0].read(10) == 10)
        }
    }

    enum Session {
        /// The client's input ends before the session is open.
        case plain
        case greets
        /// The input ends while the first row is being stored.
        case endsLate
        /// The client sends nothing, and gets the result of the opening.
        case reports
        /// The same, but a message begins the work.
        case reportsByMessage
    }

    /// The actor opens a session, and then stores and confirms ten rows one at a time. The client acts like `nc -N`.
    static func session(_ name: String, asks: Bool, _ session: Session) -> Self {
        Self(testDescription: name) { site in
            let reports = session == .reports || session == .reportsByMessage
            let database = try site.system.spawn { JobQueue() }
            let server = try site.serve {
                let rows = Pile()
                @Sendable func work(confirms: Bool, _ context: borrowing Context<Code>) {
                    database.take(asks: asks, context) { _ in
                        Code { connection, context in
                            if confirms { try connection.send([1]) }
                            if rows.takeFirst() != nil { work(confirms: true, context) }
                        }
                    }
                }
                let open = Code { _, context in work(confirms: reports, context) }
                return Script(
                    started: Code { connection, context in
                        guard session != .reportsByMessage else { return context.myself.send(open) }
                        if session == .greets { try connection.send([1]) }
                        try open.run(connection, context)
                    },
                    received: { _, bytes, _ in for byte in bytes { rows.add(byte) } }
                )
            }
            let peer = try await server.connect()
            try await database.waitForTakers(1)
            if !reports { await peer.client.write(10) }
            if session == .endsLate {
                await site.waitForRead(of: peer)
                database.send(.put(0))
                try await database.waitForTakers(1)
            }
            await site.closeOutput(of: peer)
            for _ in 0..<11 { database.send(.put(0)) }
            #expect(await peer.client.untilClosed()?.count == (reports ? 1 : session == .greets ? 11 : 10))
        }
    }
}

/// What the closures of one `Script` share.
private final class Pile: Sendable {
    private let bytes = Guarded<[UInt8]>([])

    func add(_ byte: UInt8) { bytes.withLock { $0.append(byte) } }
    func takeAll() -> [UInt8] { bytes.withLock { exchange(&$0, with: []) } }
    func takeFirst() -> UInt8? { bytes.withLock { $0.isEmpty ? nil : $0.removeFirst() } }
}
