// Examples of Sources/Manual/Actors/*.md
// Examples of Sources/Manual/Concepts.md
// Examples of Sources/Manual/Reference/FromSwiftActors.md
// DocumentationTests runs them.

import Conclave
import Foundation
import Testing

enum GettingStarted {
    struct Account: Behavior {
        enum Message { case deposit(Int), balance(Reply<Int>) }
        var total = 0

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .deposit(let amount): total += amount
            case .balance(let reply): reply(total)
            }
        }
    }

    static func bank() async throws {
        let system = ActorSystem("bank")
        let account = try system.spawn("alice") { Account() }
        account.send(.deposit(10))
        let total = try await account.ask(timeout: .seconds(30)) { .balance($0) }
        print(total)  // 10
        #expect(total == 10)
        let reports = Journal<String>()
        try system.spawn { Auditor(account: account) { reports.note($0) } }.send(.audit)
        #expect(await reports.first(1) == ["/alice has 10"])
        await system.shutdown()
    }

    struct Auditor: Behavior {
        enum Message { case audit, found(Result<Int, any Error>) }
        let account: ActorRef<Account.Message>
        let report: @Sendable (String) -> Void

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .audit:
                context.ask(account, { .balance($0) }) { .found($0) }
            case .found(.success(let total)): report("\(account) has \(total)")
            case .found(.failure(let error)): report("\(account) does not answer: \(error)")
            }
        }
    }

    struct Branch: Behavior {
        enum Message { case open(String, Reply<ActorRef<Account.Message>>) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .open(let owner, let reply):
                reply(try context.spawn(owner, options: .transient) { Account() })
            }
        }
    }

    static func branch() async throws {
        let system = ActorSystem("branch")
        let branch = try system.spawn("branch") { Branch() }
        let account = try await branch.ask { .open("bob", $0) }
        #expect(account.path == "/branch/bob")
        await system.shutdown()
    }

    struct Heartbeat: Behavior {
        enum Message { case beat, quiet }
        let note: @Sendable (String) -> Void

        mutating func started(_ context: borrowing Context<Message>) {
            context.every(.milliseconds(5)) { .beat }
            context.receiveTimeout(after: .seconds(30)) { .quiet }
        }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .beat: note("still here")
            case .quiet: context.stop()
            }
        }
    }

    static func heartbeat() async throws {
        let system = ActorSystem("heart")
        let beats = Journal<String>()
        try system.spawn { Heartbeat { beats.note($0) } }
        #expect(await beats.first(2).count == 2)
        await system.shutdown()
    }
}

enum DeliveryAndOrder {
    struct Worker: Behavior {
        enum Message { case job(Int) }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {}
    }

    static func run() async throws {
        let system = ActorSystem("delivery")
        let bounded = SpawnOptions(mailbox: .bounded(100, overflow: .rejectNewest))
        let worker = try system.spawn("worker", options: bounded) { Worker() }
        if let refused = worker.offer(.job(7)) { print("busy: \(refused)") }
        await system.shutdown()
    }
}

enum SupervisionArticle {
    typealias Account = GettingStarted.Account

    struct Watcher: Behavior {
        enum Message { case watch(ActorRef<Account.Message>), ended(String, ExitReason) }
        let report: @Sendable (String) -> Void

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .watch(let account):
                let path = account.path
                context.monitor(account) { .ended(path, $0) }
            case .ended(let path, let reason): report("\(path) ended: \(reason)")
            }
        }
    }

    struct Session: Behavior {
        enum Message { case exit(Exit) }
        let socket: ActorRef<Account.Message>

        mutating func started(_ context: borrowing Context<Message>) {
            context.trapExits { .exit($0) }
            context.link(socket)
        }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            if case .exit(let exit) = message, exit.isFrom(socket) { context.stop() }
        }
    }

    static func run() async throws {
        let system = ActorSystem("supervision")
        let database = try system.spawn("database", options: .permanent) {
            Supervisor(strategy: .restForOne, intensity: RestartIntensity(3, per: .seconds(5))) { context in
                try context.spawn("log", options: .permanent) { Account() }
                try context.spawn("cache", options: .permanent) { Account() }
            }
        }
        #expect(database.path == "/database")
        let sessions = try system.spawn("sessions") { DynamicSupervisor(limit: 100) { (user: String) in Account() } }
        let alice = try await sessions.start("alice")
        try await sessions.stop(alice)
        let byError = SpawnOptions(restart: .permanent) { error in
            switch error {
            case is DecodingError: .resume
            case is CancellationError: .stop
            default: .restart
            }
        }
        let importer = try system.spawn("importer", options: byError) { Account() }
        #expect(try await importer.ask { .balance($0) } == 0)
        var punctual = SpawnOptions.transient
        punctual.startTimeout = .seconds(10)
        try system.spawn(options: punctual) { Account() }
        let patient = SpawnOptions(restart: .permanent, backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(10)))
        let link = try system.spawn("link", options: patient) { Account() }
        #expect(try await link.ask { .balance($0) } == 0)
        let reports = Journal<String>()
        let watched = try system.spawn("watched") { Account() }
        try system.spawn { Watcher { reports.note($0) } }.send(.watch(watched))
        let session = try system.spawn { Session(socket: watched) }
        watched.kill()
        _ = try await session.terminated()
        // Killed, or already ended when the monitor was made.
        #expect(await reports.first(1).first?.hasPrefix("/watched ended: ") == true)
        await system.shutdown()
    }
}

enum AgentsArticle {
    struct OpenCounter: OpenBehavior {
        var count = 0
        mutating func receive(_ message: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
            message(count)
        }
    }

    static func run() async throws {
        let system = ActorSystem("agents")
        let hits = Agent(0, in: system)
        hits.send { $0 += 1 }
        await hits.settled()
        print(hits.snapshot)  // 1
        #expect(hits.snapshot == 1)
        for count in 1...3 { hits.send(count) { total, count in total += count } }
        #expect(try await hits.get() == 7)
        let ticket = try await hits.ask { total in
            total += 1
            return total
        }
        #expect(ticket == 8)
        try system.registry.register("hits", hits)
        system.registry.agent("hits", of: Int.self)?.send { $0 += 1 }
        #expect(try await hits.get() == 9)
        let index = try Agent([String: Int](), in: system, rules: AgentRules(copiesForSnapshots: false))
        let position = try await index.ask { $0["tea"] }
        #expect(position == nil)
        let careful = Agent([String](), in: system, onError: .continue { error, log in log.append("\(error)") })
        careful.send { _ in throw Planned() }
        #expect(try await careful.get() == ["Planned()"])
        let counter = try system.spawn { OpenCounter() }
        counter.run { (counter: inout OpenCounter, context) in counter.count = 7 }
        #expect(try await counter.ask { $0 } == 7)
        let pipe = Pipe()
        try await sell(in: system, file: pipe.fileHandleForWriting)
        try pipe.fileHandleForWriting.close()
        #expect(pipe.fileHandleForReading.availableData == Data("tea for 1\ntea for 2\n".utf8))
    }

    static func sell(in system: ActorSystem, file: FileHandle) async throws {
        struct SoldOut: Error {}

        let receipts = Agent(file, in: system)
        var rules = AgentRules<[String: Int]>()
        rules.validator = { stock in if stock.values.contains(where: { $0 < 0 }) { throw SoldOut() } }
        rules.onError = .continue { error, _ in print("refused: \(error)") }
        let stock = try Agent(["tea": 2], in: system, name: "stock", rules: rules)
        let changes = stock.changes()

        for customer in 1...3 {
            stock.send { stock in
                stock["tea", default: 0] -= 1
                receipts.sendBlocking { try $0.write(contentsOf: Data("tea for \(customer)\n".utf8)) }
            }
        }
        await system.shutdownAfterMail()
        for await (old, new) in changes where old != new { print(new) }  // 1 tea, then 0
    }
}

enum BlockingArticle {
    typealias Account = GettingStarted.Account

    struct Files: Behavior {
        enum Message { case read(String, Reply<String?>) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .read(let path, let reply):
                reply(try context.blocking { try? String(contentsOfFile: path, encoding: .utf8) })
            }
        }
    }

    static func run() async throws {
        let system = ActorSystem("blocking")
        let files = try system.spawn("files") { Files() }
        #expect(try await files.ask { .read("/no/such/file", $0) } == nil)
        let account = try system.spawn { Account() }
        account.send(.deposit(3))
        let teller = try system.spawn { Teller() }
        #expect(try await teller.ask { .total([account, account], $0) } == 6)
        let checksums = try system.spawn { Checksums() }
        #expect(try await checksums.ask { (parts: [[1, 2], [3]], reply: $0) } == 6)
        await system.shutdown()
    }

    struct Checksums: AsyncBehavior {
        typealias Message = (parts: [[Int]], reply: Reply<Int>)

        mutating func receive(_ job: consuming Message, _ context: borrowing Context<Message>) async {
            let (parts, reply) = job
            let sum = await withTaskGroup { group in
                for part in parts { group.addTask(executorPreference: globalConcurrentExecutor) { part.reduce(0, &+) } }
                return await group.reduce(0, &+)
            }
            reply(sum)
        }
    }

    struct Teller: AsyncBehavior {
        enum Message { case total([ActorRef<Account.Message>], Reply<Int>) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            switch message {
            case .total(let accounts, let reply):
                var sum = 0
                for account in accounts { sum += try await account.ask { .balance($0) } }
                reply(sum)
            }
        }
    }
}

enum NamesGroupsPools {
    typealias Account = GettingStarted.Account

    static func run() async throws {
        let system = ActorSystem("names")
        let account = try system.spawn { Account() }
        try system.registry.register("treasury", account)
        let treasury = system.registry.lookup("treasury", of: Account.Message.self)
        #expect(treasury == account)
        let branches = system.registry.group("branches", of: Account.Message.self)
        branches.join(account)
        branches.broadcast(.deposit(5))
        let prices = Topic<Int>()
        prices.subscribe(account) { .deposit($0) }
        prices.publish(3)
        #expect(try await account.ask { .balance($0) } == 8)
        let orders = Channel<String>(capacity: 8)
        let cancellations = Channel<String>(capacity: 8)
        let events: [SelectCase<String>] = [
            .receive(from: orders) { "order \($0)" },
            .receive(from: cancellations) { "cancel \($0)" },
        ]
        try await orders.send("4711")
        orders.close()
        cancellations.close()
        while let event = try await select(fairly: events) { print(event) }
        await system.shutdown()
    }
}

enum ObservabilityArticle {
    typealias Account = GettingStarted.Account

    /// Stands for a logging framework.
    struct Log: Sendable {
        let lines = Journal<String>()
        func critical(_ line: String) { lines.note(line) }
        func error(_ line: String) { lines.note(line) }
        func debug(_ line: String) { lines.note(line) }
    }

    static func run() async throws {
        let log = Log()
        try await watch(ActorSystem("watched"), log)
        #expect(log.lines.entries.contains { $0.hasPrefix("/clumsy failed") })
    }

    private static func watch(_ system: ActorSystem, _ log: Log) async throws {
        print(await system.snapshot())
        system.onEvent { event in
            switch event {
            case .actorFailed(let path, let error): log.error("\(path) failed: \(error)")
            case .restartIntensityExceeded(let path, let child): log.critical("\(path) gave up over \(child)")
            default: log.debug("\(event)")
            }
        }
        let clumsy = try system.spawn("clumsy", options: .transient) { Puppet() }
        clumsy.act { _ in throw Planned() }
        try await clumsy.settle()
        await system.shutdown()
    }
}

enum SurvivingTraps {
    struct Parser: Behavior {
        enum Message: Sendable { case parse([UInt8]), count(Reply<Int>) }
        var count = 0
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .parse(let bytes): count += Int(bytes[0])
            case .count(let reply): reply(count)
            }
        }
    }

    /// In a separate process, because it loses a thread.
    static func run() async throws {
        let system = ActorSystem("risky", trapIsolation: .upTo(32))
        let parser = try system.spawn("parser", options: .permanent) { Parser() }
        parser.send(.parse([]))  // traps: the parser is restarted, the others continue
        #expect(try await parser.ask { .count($0) } == 0)
        await system.shutdown()
    }
}

enum FromSwiftActors {
    typealias Account = GettingStarted.Account

    static func run() async throws {
        let system = ActorSystem("native")
        let account = try system.spawn { Account() }
        let balance = try await withTaskExecutorPreference(system.taskExecutor) {
            try await account.ask { .balance($0) }
        }
        #expect(balance == 0)
        var options = SpawnOptions()
        options.borrowsTaskThreads = true
        let quick = try system.spawn(options: options) { Account() }
        _ = try await quick.ask { .balance($0) }
        await system.shutdown()
    }
}
