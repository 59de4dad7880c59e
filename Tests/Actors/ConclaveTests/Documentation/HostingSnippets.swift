// Examples of Sources/Manual/Actors/*.md
// Examples of Sources/Manual/Testing/*.md

import Conclave
import Testing

enum HostingArticle {
    /// Stands for the type of swift-log.
    struct Logger {
        enum Level: String { case debug, info, warning, error }
        let label: String
        enum MetadataValue { case string(String) }
        func log(level: Level, _ message: String, metadata: [String: MetadataValue]) {}
    }

    /// Stands for the protocol of swift-service-lifecycle.
    protocol Service: Sendable { func run() async throws }

    struct ActorService: Service {
        let system: ActorSystem

        func run() async throws {
            try await cancelWhenGracefulShutdown { try await system.run(shutdownWithin: .seconds(30)) }
        }
    }

    static func run() async throws {
        let logger = Logger(label: "conclave")
        let system = ActorSystem("shop", failureOutput: .none)
        system.onLog { line in
            let level = Logger.Level(rawValue: line.level.rawValue) ?? .info
            logger.log(level: level, "\(line.text)", metadata: line.fields.mapValues { .string($0) })
        }
        let forActors = SpawnOptions(shutdown: .timeout(.seconds(20)), onStop: .finishHandler)
        let forPools = PoolOptions(shutdown: .timeout(.seconds(20)))
        try system.spawn(options: forActors) { AsyncPuppet() }
        _ = try WorkerPool(in: system, options: forPools) { (job: Int) in job }
        try await ActorService(system: system).run()
    }
}

/// Stands for the function of swift-service-lifecycle, in a program that is shutting down.
private func cancelWhenGracefulShutdown(_ body: @escaping @Sendable () async throws -> Void) async throws {
    let task = Task(operation: body)
    task.cancel()
    try await task.value
}

enum HookExamples {
    struct Basket: AsyncBehavior {
        let load: @Sendable () async throws -> [String]
        let save: @Sendable ([String]) async throws -> Void
        var items: [String] = []

        mutating func started(_ context: borrowing Context<String>) async throws { items = try await load() }
        mutating func receive(_ item: consuming String, _ context: borrowing Context<String>) { items.append(item) }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<String>) async throws {
            try await save(items)
        }
    }

    static func run() async throws {
        let world = SteppedWorld()
        let saved = Journal<[String]>()
        try world.system.spawn { Basket(load: { ["tea"] }, save: { saved.note($0) }) }.send("milk")
        world.settle()
        await world.shutdown()
        #expect(saved.entries == [["tea", "milk"]])
    }
}

enum MessageExamples {
    struct Gate: Behavior {
        enum Message { case open, pass(Reply<Void>) }
        var isOpen = false

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .open:
                isOpen = true
                context.unstash()
            case .pass(let reply): if isOpen { reply() } else { try context.stash(message) }
            }
        }
    }

    final class Draft { var lines: [String] = [] }

    struct Editor: Behavior {
        let next: ActorRef<Draft>

        mutating func receive(_ message: consuming Draft, _ context: borrowing Context<Draft>) {
            // SAFETY: the sender has given up the draft.
            nonisolated(unsafe) let draft = message  // this actor keeps no reference to it
            draft.lines.append("checked")
            next.send(draft)
        }
    }

    private struct Printer: Behavior {
        let printed: Journal<[String]>
        mutating func receive(_ draft: consuming Draft, _ context: borrowing Context<Draft>) {
            printed.note(draft.lines)
        }
    }

    static func run() async throws {
        let world = SteppedWorld()
        let printed = Journal<[String]>()
        let printer = try world.system.spawn { Printer(printed: printed) }
        try world.system.spawn { Editor(next: printer) }.send(Draft())
        let gate = try world.system.spawn { Gate() }
        let answers = Journal<String>()
        try world.system.spawn { Puppet(answers) }.act { context in
            context.ask(gate, { .pass($0) }) { (result: Result<Void, any Error>) in .note(describe(result)) }
            gate.send(.open)
        }
        world.settle()
        #expect(printed.entries == [["checked"]])
        #expect(answers.entries == ["()"])
        await world.shutdown()
    }
}

enum ServiceExamples {
    typealias Account = GettingStarted.Account

    struct Limiter: Behavior {
        struct TooSoon: Error {}
        var last: ActorClock.Instant?

        mutating func receive(_ reply: consuming Reply<Void>, _ context: borrowing Context<Reply<Void>>) {
            if let last, last.duration(to: context.now) < .seconds(3600) { return reply(throwing: TooSoon()) }
            last = context.now
            reply()
        }
    }

    struct Quotes: Behavior {
        enum Message { case price(Reply<Int>), fetched(Result<Int, any Error>, Reply<Int>) }
        let fetch: @Sendable () async throws -> Int

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .price(let reply): context.run(fetch) { .fetched($0, reply) }
            case .fetched(let result, let reply): reply(with: result)
            }
        }
    }

    private static func download(_ path: String) async throws -> Int { path.count }

    private static func balance(of account: ActorRef<Account.Message>) throws -> Int {
        let total = try account.askBlocking { .balance($0) }
        return total
    }

    static func run() async throws {
        let system = ActorSystem("examples")
        let limiter = try system.spawn { Limiter() }
        try await limiter.ask { $0 }
        await #expect(throws: Limiter.TooSoon.self) { try await limiter.ask { $0 } }
        #expect(try await system.spawn { Quotes { 7 } }.ask { .price($0) } == 7)
        let accounts = try system.spawn("accounts") {
            KeyedActors(idleTime: .seconds(600)) { (owner: String) in Account() }
        }
        accounts.send(.deposit(10), to: "alice")
        let balance = try await accounts.ask("alice") { .balance($0) }
        #expect(balance == 10)
        let downloads = try WorkerPool(workers: 16, in: system) { (path: String) in try await download(path) }
        #expect(try await downloads.submit("/a") == 2)
        let account = try system.spawn { Account() }
        account.send(.deposit(10))
        let totals = Journal<Int?>()
        await onOwnThread { totals.note(try? Self.balance(of: account)) }
        #expect(totals.entries == [10])
        let probe = try Probe<Int>(in: system)
        let prices = Topic<Int>()
        prices.subscribe(probe.ref) { $0 }
        prices.publish(3)
        #expect(try await probe.next() == 3)
        try await probe.expectNothing(for: .milliseconds(1))
        await system.shutdown()
    }
}
