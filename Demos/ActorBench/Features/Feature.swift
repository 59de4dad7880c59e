// The rows of `--features`: each way to send, ask, wait or look up, beside the same work with plain sends.

import Conclave

extension Benchmark {
    /// The rows of one feature are adjacent.
    static let features = zip(Features<Int>.all, Features<Note>.all).flatMap { $0 + $1 }
}

/// Other files add one list for each kind of work.
enum Features<Value: Payload> {
    typealias Work = @Sendable (Trial<Value>) async throws -> Double

    struct Feature {
        let name: String
        let operations: Int
        let work: Work

        init(_ name: String, _ operations: Int, _ work: @escaping Work) {
            self.name = name
            self.operations = operations
            self.work = work
        }
    }

    /// The rows of each feature.
    static var all: [[Benchmark]] {
        [
            sends, awaitedSends, overflows, stashes, requests, awaitedRequests, timers, bookkeeping, streams, selects,
            endings,
        ].flatMap { $0 }
    }

    /// Pairs each feature with `plain`, at each size. In `title`, N stands for the size.
    static func rows(_ title: String, sizes: [Int], plain: @escaping Work, _ features: [Feature]) -> [[Benchmark]] {
        features.map { feature in
            sizes.map { size in
                Benchmark(
                    name: "\(feature.name)/\(Value.name)/\(size)",
                    title: title,
                    operations: feature.operations,
                    granularity: 2 * size,
                    contenders: [
                        .conclave { try await run(feature.work, size: size, count: $0) },
                        Contender(name: "plain", fraction: 1) { try await run(plain, size: size, count: $0) },
                    ]
                )
            }
        }
    }

    private static func run(_ work: Work, size: Int, count: Int) async throws -> Double {
        let deadline = Task {
            try await Task.sleep(for: .seconds(60))
            complain("actor-bench: a run has not finished after 60 s, so a message was probably lost")
        }
        defer { deadline.cancel() }
        // One handler may send all messages of a run. The usual watchdog would then add a worker.
        let system = ActorSystem("bench", watchdog: .seconds(60))
        let latch = Latch(1)
        let result = try await work(Trial(system: system, size: size, count: count, latch: latch))
        await system.shutdown()
        withExtendedLifetime(latch) {}
        return result
    }
}

/// One run of one side of a row.
struct Trial<Value: Payload>: Sendable {
    let system: ActorSystem
    let size: Int
    /// The number of operations, which is a multiple of `size`.
    let count: Int
    let latch: Latch

    /// The operations of each of `size` receivers or callers.
    var share: Int { count / size }

    /// Returns the operations per second. The time ends when `body` has returned and each tally is complete.
    func time(_ body: () async throws -> Void) async rethrows -> Double {
        try await rate(count) {
            try await body()
            latch.arrive()
            await latch.wait()
        }
    }

    /// Times an actor that calls `start` in a handler, and then `step` with each message.
    func timeActor(
        _ tally: Tally,
        options: SpawnOptions = SpawnOptions(),
        start: @escaping @Sendable (borrowing Context<Value>) throws -> Void,
        step: @escaping Step<Value>
    ) async throws -> Double {
        let actor = try system.spawn(options: options) {
            Value.Stepper(tally: tally) { value, tally, context in
                if value.number == 0 { try start(context) } else { try step(value, &tally, context) }
            }
        }
        return await time { actor.send(Value(number: 0)) }
    }

    /// Returns a tally of the numbers from 1 to `count`. `time` waits for this many copies of it.
    func tally(_ count: Int, copies: Int = 1) -> Tally {
        latch.expect(copies)
        return Tally(count: count, latch: LatchReference(latch))
    }

    /// Spawns `size` actors, each of which expects its share.
    func sinks(_ mailbox: Mailbox = .unbounded) throws -> [ActorRef<Value>] {
        let tally = tally(share, copies: size)
        let options = SpawnOptions(mailbox: mailbox)
        return try (0..<size).map { _ in try system.spawn(options: options) { Value.Sink(tally: tally) } }
    }

    /// Like `sinks`, for the keys below `size`.
    func keyedSinks(_ mailbox: Mailbox = .unbounded) throws -> ActorRef<KeyedMessage<Int, Value>> {
        let tally = tally(share, copies: size)
        let options = SpawnOptions(mailbox: mailbox)
        return try system.spawn {
            KeyedActors(idleTime: .seconds(600), options: options) { (_: Int) in Value.Sink(tally: tally) }
        }
    }

    func echo(_ options: SpawnOptions = SpawnOptions()) throws -> ActorRef<EchoRequest<Value>> {
        try system.spawn(options: options) { Value.Echo() }
    }

    func agents() -> [Agent<Tally>] { (0..<size).map { _ in Agent(tally(share), in: system) } }

    func topic(_ subscribers: [ActorRef<Value>]) -> Topic<Value> {
        let topic = Topic<Value>()
        for subscriber in subscribers { topic.subscribe(subscriber) { $0 } }
        return topic
    }

    func group(_ members: [ActorRef<Value>]) -> Group<Value> {
        let group = system.registry.group("all", of: Value.self)
        for member in members { group.join(member) }
        return group
    }

    /// Registers each actor, and returns the names.
    func names(_ actors: [ActorRef<Value>]) throws -> [String] {
        let names = actors.indices.map { "service-\($0)" }
        for (name, actor) in zip(names, actors) { try system.registry.register(name, actor) }
        return names
    }
}
