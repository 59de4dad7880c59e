import Conclave
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveNet

/// Answers with `factor` times the request, but only when the test lets it take a step.
private struct Multiplier: Behavior {
    enum Message {
        case request(Int, answer: @Sendable (Int) -> Void)
        case ask(Int, Reply<Int>)
        /// Answers about 256 KiB of requests, and replies with the size of all answers so far.
        case step(Reply<Int>)
    }

    let factor: Int
    var waiting: [(count: Int, answer: (Int) -> Void)] = []
    var answeredBytes = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .request(let count, let answer): waiting.append((count, answer))
        case .ask(let count, let reply): waiting.append((count, { reply($0) }))
        case .step(let reply):
            let goal = answeredBytes + factor * (256 << 10)
            while answeredBytes < goal, !waiting.isEmpty {
                let (count, answer) = waiting.removeFirst()
                answeredBytes += factor * count
                answer(factor * count)
            }
            reply(answeredBytes)
        }
    }
}

extension Code {
    fileprivate static func sending(_ count: Int) -> Self {
        Self { connection, _ in try connection.send(filler(count)) }
    }
}

/// Counts what a server has received.
private final class ByteCount: Sendable {
    private let count = Guarded(0)

    var value: Int { count.withLock { $0 } }

    func add(_ more: Int) { count.withLock { $0 += more } }
}

// The servers whose clients read late, slowly or never.
extension TableRow {
    private static let chunkBytes = 64 << 10
    /// A client takes this long a wait for a stall.
    private static let stall = Duration.milliseconds(300)

    /// Another actor answers. The client does not read until its writes stall or end, and then reads slowly.
    static func late(_ name: String, megabytes: Int, factor: Int, asks: Bool = false) -> Self {
        Self(testDescription: name) { site in
            let worker = try site.system.spawn { Multiplier(factor: factor) }
            let server = try site.serve {
                Script(received: { _, bytes, context in
                    let myself = context.myself
                    guard asks else { return worker.send(.request(bytes.count) { myself.send(.sending($0)) }) }
                    context.ask(worker, { [count = bytes.count] in .ask(count, $0) }) { .sending((try? $0.get()) ?? 0) }
                })
            }
            let client = try await server.connect().client
            var unwritten = megabytes << 20
            var read = 0
            var reads = false
            while read < factor * (megabytes << 20) {
                let written = await client.write(min(chunkBytes, unwritten), timeout: reads ? .zero : stall)
                unwritten -= written
                reads = reads || written == 0
                let answered = try await worker.ask { .step($0) }
                let wanted = reads ? min(chunkBytes, answered - read) : 0
                try #require(await client.read(wanted) == wanted)
                read += wanted
            }
        }
    }

    /// A worker answers 12 MB with 24 MB, at 2 MB a second. The client writes all, reads a snapshot, and then pauses
    /// until the worker is idle. After large pieces, the answers need a higher output limit.
    static func crawl(_ name: String, pieceBytes: Int, outputLimitBytes: Int = Connection.defaultOutputLimitBytes)
        -> Self
    {
        Self(testDescription: name) { site in
            let unanswered = ByteCount()
            let server = try site.serve(outputLimitBytes: outputLimitBytes) {
                Script(started: .sending(8 << 20), received: { _, bytes, _ in unanswered.add(bytes.count) })
            }
            let (client, actor) = try await server.connect()
            for _ in 0..<(12 << 20) / pieceBytes {
                try #require(await client.write(pieceBytes) == pieceBytes)
                await site.waitForRead(of: (client, actor))
            }
            try #require(await client.read(8 << 20) == 8 << 20)
            // The connection is much faster than the worker.
            for _ in 0..<5000 { await actor.inspect { _ in } }
            var answered = 0
            var read = 0
            while answered < 24 << 20 {
                let count = await actor.inspect { _ in min(unanswered.value, 16 << 10) }
                unanswered.add(-count)
                let isSent = await actor.inspect { (try? $0.send(filler(2 * count))) != nil }
                try #require(isSent)
                answered += 2 * count
                site.advanceClock(by: .microseconds(count))
                if count == 0 { read += await client.read(min(chunkBytes, answered - read)) }
            }
            read += await client.read(answered - read)
            #expect(read == 24 << 20)
        }
    }

    /// The server sends a snapshot, and `tickBytes` every 20 ms. The client uploads before it reads.
    ///
    /// - Parameter isIndependent: the server does not pause its input, so the client need not read.
    static func duplex(_ name: String, snapshot: Int, tickBytes: Int, upload: Int, isIndependent: Bool = false) -> Self
    {
        Self(testDescription: name) { site in
            site.resumeClock()
            let sizes = Inbox<Int>()
            let server = try site.serve {
                Script(
                    started: Code { connection, context in
                        connection.pausesInputAutomatically = !isIndependent
                        try connection.send(filler(snapshot << 20))
                        if tickBytes > 0 { context.every(.milliseconds(20)) { .sending(tickBytes) } }
                    },
                    received: { _, bytes, _ in sizes.add(bytes.count) }
                )
            }
            let client = try await server.connect().client
            try #require(await client.write(upload << 20) == upload << 20)
            if !isIndependent { client.discardInput(on: site.system.taskExecutor) }
            var missing = upload << 20
            while missing > 0 { missing -= await sizes.next() }
            withExtendedLifetime(client) {}
        }
    }

    /// With `beats`, it also sends a byte every 20 ms.
    private static func echo(on site: TableSite, beats: Bool, pauses: Bool = true, readAheadLimitBytes: Int = 32 << 20)
        throws
        -> TableSite.Server
    {
        site.resumeClock()
        return try site.serve(readAheadLimitBytes: readAheadLimitBytes) {
            Script(
                started: Code { connection, context in
                    connection.pausesInputAutomatically = pauses
                    if beats { context.every(.milliseconds(20)) { .sending(1) } }
                },
                received: { connection, bytes, _ in try connection.send(bytes) }
            )
        }
    }

    /// Writes to all clients until none has taken anything for a while. Returns the bytes.
    @discardableResult
    private static func fill(_ clients: [TableClient]) async -> Int {
        func round(timeout: Duration) async -> Int {
            var written = 0
            for client in clients { written += await client.write(4 * chunkBytes, timeout: timeout) }
            return written
        }
        var total = 0
        while !clients.isEmpty {
            let ready = await round(timeout: .zero)
            let more = ready > 0 ? ready : await round(timeout: stall / clients.count)
            guard more > 0 else { break }
            total += more
        }
        return total
    }

    /// One thread writes to all its connections, and then reads. `hogs` other clients never read.
    static func echo(
        _ name: String,
        megabytes: Int,
        clients: Int = 1,
        beats: Bool = false,
        pauses: Bool = true,
        hogs: Int = 0,
        isRelayed: Bool = false,
        readAheadLimitBytes: Int = 32 << 20
    ) -> Self {
        Self(testDescription: name) { site in
            let direct = try echo(on: site, beats: beats, pauses: pauses, readAheadLimitBytes: readAheadLimitBytes)
            let server = try isRelayed ? relay(on: site, to: direct.address) : direct
            let others = try await server.connect(hogs).map(\.client)
            await fill(others)
            let own = try await server.connect(clients).map(\.client)
            for client in own { try #require(await client.write(megabytes << 20) == megabytes << 20) }
            for client in own { #expect(await client.read(megabytes << 20) == megabytes << 20) }
            withExtendedLifetime(others) {}
        }
    }

    /// It has no flow control of its own.
    private static func relay(on site: TableSite, to address: SocketAddress) throws -> TableSite.Server {
        @Sendable func pass(_ bytes: [UInt8], to other: ActorRef<Code>?) {
            other?.send(Code { connection, _ in try connection.send(bytes) })
        }
        return try site.serve {
            let other = Mutex<ActorRef<Code>?>(nil)
            return Script(
                started: Code { _, context in
                    let hooks = Hooks(received: { [myself = context.myself] _, bytes, _ in pass(bytes, to: myself) })
                    let actor = try context.connect(to: address) { Hooked(connection: $0, hooks: hooks) }
                    other.withLock { $0 = actor }
                },
                received: { _, bytes, _ in pass(bytes, to: other.withLock { $0 }) }
            )
        }
    }

    /// Twenty clients write as fast as they can, and read `megabytes` slowly. Each may cost `limit` MB.
    static func echoMemory(_ name: String, beats: Bool, reading megabytes: Int, limit: Int) -> Self {
        Self(testDescription: name) { site in
            let clients = try await echo(on: site, beats: beats).connect(20).map(\.client)
            var held = await fill(clients)
            for _ in 0..<(megabytes << 20) / chunkBytes {
                for client in clients {
                    held += await client.write(1 << 20, timeout: .zero)
                    held -= await client.read(chunkBytes)
                }
            }
            held += await fill(clients)
            #expect(held <= (clients.count * limit) << 20)
        }
    }

    /// The client writes 60 MB as fast as it can, and reads half as fast.
    static func flood(_ name: String) -> Self {
        Self(testDescription: name) { site in
            let client = try await echo(on: site, beats: false).connect().client
            var unwritten = 60 << 20
            for unread in stride(from: (60 << 20) - chunkBytes, through: 0, by: -chunkBytes) {
                unwritten -= await client.write(min(2 * chunkBytes, unwritten), timeout: .milliseconds(1))
                // A network with delays may not have taken the chunk that is read next.
                if unwritten > unread { unwritten -= await client.write(unwritten - unread) }
                try #require(await client.read(chunkBytes) == chunkBytes)
            }
        }
    }
}
