import ConclaveCluster

/// The benchmarks of remote references and names. Scripts/peers/erlang/distribution.erl does the same in Erlang.
///
/// All messages use the `Codable` that the compiler writes.
struct RemoteLoad {
    let cluster: ActorCluster

    /// Makes this server the one that the others send to.
    func serve() async throws -> Figures {
        try await cluster.register(cluster.system.spawn { Nursery() }, as: "nursery")
        return [:]
    }

    /// Each pair of actors has one message in flight. A ping carries the reference to its sender.
    func roundTrips(milliseconds: Int, pairs: Int) async throws -> Figures {
        let echoes = try await remoteEchoes(pairs)
        let bouncers = try echoes.map { echo in try cluster.system.spawn { Bouncer(echo: echo) } }
        defer { for echo in echoes { echo.stop() } }
        defer { for bouncer in bouncers { bouncer.stop() } }
        return try await rate(milliseconds: milliseconds) { end in
            try await sum(of: pairs) { pair in try await bouncers[pair].ask(timeout: .seconds(600)) { .run(end, $0) } }
        }
    }

    /// One task sends to one actor. The time ends when that actor has counted every message.
    func oneWay(milliseconds: Int) async throws -> Figures {
        try await rate(milliseconds: milliseconds) { end in
            let echo = try await remoteEchoes(1)[0]
            defer { echo.stop() }
            return try await stream(to: echo, until: end, burst: 1024, message: { .add($0) }, total: { .total($0) })
        }
    }

    /// Returns the number of messages, after the receiver has reported the same total.
    private func stream<Message>(
        to receiver: ActorRef<Message>,
        until end: UInt64,
        burst: Int,
        message: (Int) -> Message,
        total request: (ActorRef<Int>) -> Message
    ) async throws -> Int where Message: Sendable {
        var sent = 0
        while sent % burst != 0 || now() < end {
            try await receiver.sendWhenRoom(message(sent))
            sent += 1
        }
        // An ask fails at once if the queue is full.
        let (totals, total) = AsyncStream<Int>.makeStream()
        try await receiver.sendWhenRoom(request(cluster.system.spawn { Listener(total: total) }))
        let received = await totals.first { _ in true }
        guard received == sent else { throw Failure(description: "sent \(sent), received \(received ?? 0)") }
        return sent
    }

    func offerCounter() throws { _ = try cluster.singleton("counter") { _ in WordCounter() } }

    /// Like `oneWay` for the singleton of `offerCounter`, with messages of `words` strings.
    func toSingleton(milliseconds: Int, words: Int) async throws -> Figures {
        let counter = try cluster.singleton("counter", of: WordCounter.Message.self)
        let message = WordCounter.Message.add((0..<words).map { "word \($0)" })
        _ = try await counter.ask { .takeCount($0) }
        return try await rate(milliseconds: milliseconds) { end in
            try await stream(to: counter, until: end, burst: 256, message: { _ in message }, total: { .total($0) })
        }
    }

    /// One pair pings with pauses of 1 ms. Another sends large messages, each when the last one is acknowledged.
    func pings(milliseconds: Int, besideBytes size: Int) async throws -> Figures {
        let echoes = try await remoteEchoes(2)
        let bytes = [UInt8](repeating: 7, count: size)
        defer { for echo in echoes { echo.stop() } }
        let pinger = try cluster.system.spawn { Pinger(echo: echoes[0]) }
        let hauler = try cluster.system.spawn { Hauler(echo: echoes[1], bytes: bytes) }
        defer { for actor in [pinger, hauler] { actor.stop() } }
        let start = now()
        let end = start + UInt64(milliseconds) * 1_000_000
        async let hauled = hauler.ask(timeout: .seconds(600)) { .run(end, $0) }
        let p99 = try await pinger.ask(timeout: .seconds(600)) { .run(end, $0) }
        let megabytes = Double(try await hauled * size) / 1e6
        return ["p99_ms": Double(p99) / 1e6, "megabytes_per_second": megabytes / secondsSince(start)]
    }

    /// Registers one name after the other, each for a new actor that stays alive.
    func register(milliseconds: Int) async throws -> Figures {
        try await rate(milliseconds: milliseconds) { end in
            var count = 0
            while now() < end {
                try await cluster.register(cluster.system.spawn { Echo() }, as: "\(cluster.id)/\(end)/\(count)")
                count += 1
            }
            return count
        }
    }

    private func remoteEchoes(_ count: Int) async throws -> [ActorRef<Echo.Message>] {
        try await cluster.find("nursery", of: Nursery.Message.self).ask { .spawn(count, $0) }
    }
}

private struct Nursery: Behavior {
    enum Message: Codable, Sendable { case spawn(Int, Reply<[ActorRef<Echo.Message>]>) }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        guard case .spawn(let count, let reply) = message else { return }
        let system = context.system
        reply(try (0..<count).map { _ in try system.spawn { Echo() } })
    }
}

/// The messages of the actors that measure.
enum Measuring: Codable, Sendable {
    /// Runs until this time, and replies with the result.
    case run(UInt64, Reply<Int>)
    case pong(Int)
    case next
}

struct Echo: Behavior {
    enum Message: Codable, Sendable {
        case ping(ActorRef<Measuring>, Int)
        case add(Int)
        case total(ActorRef<Int>)
        case bytes(ActorRef<Measuring>, [UInt8])
    }
    private var count = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .ping(let sender, let number): sender.send(.pong(number))
        case .add: count += 1
        case .total(let listener): listener.send(count)
        case .bytes(let sender, let bytes): sender.send(.pong(bytes.count))
        }
    }
}

private struct WordCounter: Behavior {
    enum Message: Codable, Sendable {
        case add([String])
        case takeCount(Reply<Int>)
        case total(ActorRef<Int>)
    }
    private var count = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .add: count += 1
        case .takeCount(let reply): reply(exchange(&count, with: 0))
        case .total(let listener): listener.send(count)
        }
    }
}

private struct Listener: Behavior {
    let total: AsyncStream<Int>.Continuation

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {
        total.yield(message)
        context.myself.stop()
    }
}

/// Replies with the number of round trips.
private struct Bouncer: Behavior {
    let echo: ActorRef<Echo.Message>
    var end: UInt64 = 0
    var result: Reply<Int>?

    mutating func receive(_ message: consuming Measuring, _ context: borrowing Context<Measuring>) {
        switch consume message {
        case .run(let time, let reply):
            end = time
            result = reply
            echo.send(.ping(context.myself, 1))
        case .pong(let count) where count % 16 == 0 && now() >= end: result.take()?(count)
        case .pong(let count): echo.send(.ping(context.myself, count + 1))
        case .next: break
        }
    }
}

/// Replies with the 99th percentile of the round trips, in nanoseconds.
private struct Pinger: Behavior {
    let echo: ActorRef<Echo.Message>
    var end: UInt64 = 0
    var result: Reply<Int>?
    var times: [Int] = []

    mutating func receive(_ message: consuming Measuring, _ context: borrowing Context<Measuring>) {
        switch consume message {
        case .run(let time, let reply):
            end = time
            result = reply
            context.myself.send(.next)
        case .next: echo.send(.ping(context.myself, Int(now())))
        case .pong(let start):
            times.append(Int(now()) - start)
            if now() < end {
                context.after(.milliseconds(1), send: .next)
            } else {
                result.take()?(times.sorted()[(times.count * 99 + 99) / 100 - 1])
            }
        }
    }
}

/// Replies with the number of large messages that were acknowledged.
private struct Hauler: Behavior {
    let echo: ActorRef<Echo.Message>
    let bytes: [UInt8]
    var end: UInt64 = 0
    var result: Reply<Int>?
    var count = 0

    mutating func receive(_ message: consuming Measuring, _ context: borrowing Context<Measuring>) {
        switch consume message {
        case .run(let time, let reply):
            end = time
            result = reply
        case .pong: count += 1
        case .next: break
        }
        if now() < end { echo.send(.bytes(context.myself, bytes)) } else { result.take()?(count) }
    }
}
