// The examples of doc comments that no page has. They are only compiled. `Scripts/rules/examples` compares them.

import Conclave

private enum CommentSnippets {
    typealias Account = ConceptsArticle.Account

    enum Message { case flush, poll, found(Result<Int, any Error>), temperature(Double) }
    enum Sensor { case subscribe(ActorRef<Double>) }
    enum Door { case open, close }

    static func references(_ account: ActorRef<Account.Message>, _ amounts: [Int]) async throws {
        for amount in amounts { try await account.sendWhenRoom(.deposit(amount)) }
        let savers = Group<Account.Message>()
        for amount in amounts { try await savers.broadcastWhenRoom(.deposit(amount)) }
        let bonuses = Topic<Int>()
        for amount in amounts { try await bonuses.publishWhenRoom(amount) }

        account.stop()
        _ = try await account.terminated()

        let reason = try await account.terminated()
        if case .failed(let error) = reason { print("the account has failed: \(error)") }

        do {
            print(try await account.ask { .balance($0) })
        } catch let cycle as AskCycle {
            print("these actors wait for each other: \(cycle.actors)")
        }
    }

    static func systems(_ system: ActorSystem) async throws {
        let account = try system.spawn(options: SpawnOptions(restart: .permanent)) { Account() }
        account.stop()  // a permanent actor restarts
        system.stop(account)  // now it ends for good

        try system.spawn("bank") {
            Supervisor(strategy: .oneForAll) { context in
                try context.spawn("cash") { Account() }
                try context.spawn("fees") { Account() }
            }
        }

        let snapshot = await system.snapshot()
        for actor in snapshot.actors { print(actor.path, actor.state) }

        system.onEvent { event in
            if case .actorFailed(let path, let trap as ActorTrap) = event { print("\(path): \(trap)") }
        }

        try await system.clock.sleep(until: system.clock.now.advanced(by: .seconds(1)))

        await system.shutdown()

        let reason = try await system.terminated()
        print("the system has ended: \(reason)")
    }

    static func start(_ make: @escaping @Sendable () -> some ActorBehavior, in system: ActorSystem) throws {
        try system.spawn(options: .permanent, make)
    }

    static func timers(_ context: borrowing Context<Message>) async throws {
        let timer = context.after(.seconds(5), send: .flush)
        context.cancel(timer)  // the actor does not receive the message

        context.startTimer("poll", every: .seconds(10)) { .poll }

        context.startTimer("flush", after: .seconds(5), send: .flush)
        context.cancelTimer("flush")

        try await context.sleep(for: .milliseconds(100))
    }

    static func otherActors(_ context: borrowing Context<Message>, _ sensor: ActorRef<Sensor>) throws {
        context.supervise(.oneForAll, intensity: RestartIntensity(3, per: .seconds(10)))

        let account = try context.spawn(options: .permanent) { Account() }
        context.stop(account)

        context.ask(account, holdingMailbox: true, { .balance($0) }) { .found($0) }

        let pending = context.ask(account, { .balance($0) }) { .found($0) }
        context.cancel(pending)

        let work = context.run({ try await account.ask { .balance($0) } }) { .found($0) }
        context.cancel(work)

        try context.register("treasury")

        sensor.send(.subscribe(context.myself.mapping(Double.self) { .temperature($0) }))
    }

    struct Printer: Behavior {
        var lines: [String] = []

        mutating func receive(_ line: String, _ context: borrowing Context<String>) { lines.append(line) }

        mutating func batchEnded(_ context: borrowing Context<String>) {
            if !lines.isEmpty { print(lines.joined(separator: "\n")) }
            lines = []
        }
    }

    struct Uploader: AsyncBehavior {
        let upload: @Sendable ([String]) async throws -> Void
        var lines: [String] = []

        mutating func receive(_ line: consuming String, _ context: borrowing Context<String>) { lines.append(line) }

        mutating func batchEnded(_ context: borrowing Context<String>) async throws {
            try await upload(lines)
            lines = []
        }
    }

    static func becoming(_ system: ActorSystem) throws {
        @Sendable func opened(_ message: consuming Door, _ context: borrowing Context<Door>) -> Becoming<Door>.Next {
            .same
        }

        @Sendable func closed(_ message: Door, _ context: borrowing Context<Door>) -> Becoming<Door>.Next {
            if case .open = message { .become(opened) } else { .same }
        }
        let door = try system.spawn { Becoming(closed) }
        door.send(.open)
    }

    static func agents(_ system: ActorSystem, _ countRows: @escaping @Sendable () throws -> Int) async throws {
        struct OutOfStock: Error {}

        let rules = AgentRules<Int>(validator: { if $0 < 0 { throw OutOfStock() } })
        let stock = try Agent(10, in: system, rules: rules)

        stock.send { count in
            count -= 3
            if count < 0 { throw OutOfStock() }  // undoes the subtraction
        }

        stock.sendBlocking { count in count = try countRows() }

        stock.send { $0 += 1 }
        if await stock.settled() { print("the action has run") }

        for await change in stock.changes() { print("from \(change.old) to \(change.new)") }

        try await stock.restart(with: 0, discardingHeld: true)

        stock.stop()
        _ = try await stock.terminated()

        func isSoldOut(_ stock: Agent<Int>) throws -> Bool { try stock.getBlocking() == 0 }
    }

    static func channels(_ urgent: Channel<String>, _ routine: Channel<String>) async throws {
        let payments = Channel<Int>(capacity: 8)
        try await payments.send(30)
        payments.close()
        for await cents in payments { print(cents) }

        while let cents = try await payments.receive() { print(cents) }

        let cases: [SelectCase<String>] = [.receive(from: urgent) { $0 }, .receive(from: routine) { $0 }]
        while let job = try await select(cases) { print(job) }

        let next = try await select([.receiveOrEnd(from: urgent) { $0 ?? "closed" }, .receive(from: routine) { $0 }])

        let job = try await select([.receive(from: urgent) { $0 }, .timeout(after: .seconds(1)) { "idle" }])

        _ = (next, job)
    }

    struct WordCounter: PoolWorker {
        func perform(_ text: String) -> Int { text.split(separator: " ").count }
    }

    struct BalanceReader: AsyncPoolWorker {
        func perform(_ account: ActorRef<Account.Message>) async throws -> Int {
            try await account.ask { .balance($0) }
        }
    }

    static func pools(_ system: ActorSystem, _ context: borrowing Context<Message>) async throws {
        let pool = try WorkerPool(workers: 4, in: system) { WordCounter() }

        let readers = try WorkerPool(workers: 16, in: system) { BalanceReader() }

        let squares = try WorkerPool(in: system) { (number: Int) in number * number }
        print(try await squares.submit(12))

        context.submit("to be or not", to: pool) { .found($0) }

        do {
            print(try await pool.submit("to be or not"))
        } catch PoolError.queueFull {
            print("busy, try again later")
        }

        readers.stop()
        _ = try await readers.terminated()
    }

    static func finding(_ system: ActorSystem, _ savers: Group<Account.Message>, _ bonuses: Topic<Int>) async throws {
        let accounts = try system.spawn("accounts") {
            KeyedActors(idleTime: .seconds(600), limit: 10_000) { (owner: String) in Account() }
        }

        try await accounts.sendWhenRoom(.to("carol", .deposit(10)))

        for owner in try await accounts.keys() { accounts.send(.deposit(1), to: owner) }

        savers.nextMember()?.send(.deposit(5))

        for await bonus in bonuses.events(limit: 100) { print(bonus) }
    }

    static func probes(_ cash: Probe<Int>) async throws {
        try await cash.expectNothing(for: .milliseconds(100))
    }

    static func output() -> ActorSystem {
        let system = ActorSystem("bank", failureOutput: .none)
        system.onLog { print("\($0.level): \($0.text)") }

        return system
    }
}
