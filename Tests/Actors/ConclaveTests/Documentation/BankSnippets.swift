// Examples of Sources/Manual/Actors/*.md
// DocumentationTests runs them.

import Conclave
import Foundation
import Testing

/// The bank's actors that print at a time of their own.
enum BankReporters {
    typealias Account = BankGuides.Account
    nonisolated static let printed = Journal<String>()

    nonisolated static func print(_ line: String) { printed.note(line) }

    struct Auditor: Behavior {
        enum Message { case audit, found(Result<Int, any Error>) }
        let account: ActorRef<Account.Message>

        mutating func started(_ context: borrowing Context<Message>) {
            context.myself.send(.audit)
            context.every(.seconds(3600)) { .audit }
        }

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            switch message {
            case .audit: context.ask(account, { .balance($0) }) { .found($0) }
            case .found(.success(let total)): print("\(account) has \(total)")
            case .found(.failure(let error)): print("\(account) does not answer: \(error)")
            }
        }
    }

    struct Watcher: Behavior {
        let account: ActorRef<Account.Message>

        mutating func started(_ context: borrowing Context<ExitReason>) { context.monitor(account) { $0 } }

        mutating func receive(_ reason: ExitReason, _ context: borrowing Context<ExitReason>) {
            print("\(account) has ended: \(reason)")
            context.stop()
        }
    }

}

/// The program that grows through the guides of actors, in the order of the manual's index.
enum BankGuides {
    typealias Auditor = BankReporters.Auditor
    typealias Watcher = BankReporters.Watcher
    typealias AccountRef = ActorRef<Account.Message>
    private nonisolated static let printed = Journal<String>()

    nonisolated static func print(_ value: Any) { printed.note("\(value)") }

    /// The lines since the last call.
    static func takePrinted() -> [String] {
        var lines: [String] = []
        printed.clear { lines = $0 }
        return lines
    }

    // MARK: Getting started

    struct Overdrawn: Error {}

    struct Account: Behavior {
        enum Message { case deposit(Int), withdraw(Int, Reply<Void>), balance(Reply<Int>) }
        var total = 0

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .deposit(let amount): total += amount
            case .withdraw(let amount, let reply):
                guard amount <= total else { return reply(throwing: Overdrawn()) }
                total -= amount
                reply()
            case .balance(let reply): reply(total)
            }
        }
    }

    struct Branch: Behavior {
        enum Message { case open(String, Reply<ActorRef<Account.Message>>) }

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            switch message {
            case .open(let owner, let reply): reply(with: Result { try context.spawn(owner) { Account() } })
            }
        }
    }

    static func run() async throws {
        let system = ActorSystem("bank")
        let alice = try system.spawn("alice") { Account() }
        alice.send(.deposit(10))
        print(try await alice.ask { .balance($0) })  // 10
        do {
            try await alice.ask { .withdraw(50, $0) }
        } catch is Overdrawn {
            print("refused")
        }
        try system.spawn("auditor") { Auditor(account: alice) }  // /alice has 10
        let branch = try system.spawn("branch") { Branch() }
        let bob = try await branch.ask { .open("bob", $0) }
        print(bob.path)  // /branch/bob
        #expect(takePrinted() == ["10", "refused", "/branch/bob"])
        #expect(await BankReporters.printed.first(1) == ["/alice has 10"])
        await #expect(throws: SpawnError.nameTaken("bob")) { try await branch.ask { .open("bob", $0) } }
        try await supervision(system, bob: bob)
        try await blocking(system, alice: alice, bob: bob)
        try await agents(system)
        try await delivery(system)
        try await findingActors(system, alice: alice, bob: bob)
        try await sharingWork(system, alice: alice, bob: bob)
        await system.shutdown()
    }

    // MARK: Supervision

    nonisolated final class RateConnection {
        var requests = 0

        func rate(of currency: String) -> Int {
            requests += 1
            if requests == 3 { Thread.sleep(forTimeInterval: 3600) }
            return 108
        }
    }

    struct Rates: Behavior {
        enum Message { case rate(String, Reply<Int>) }
        let connection = RateConnection()

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .rate(let currency, let reply): reply(try context.blocking { connection.rate(of: currency) })
            }
        }
    }

    struct Desk: AsyncBehavior {
        enum Message { case convert(euros: Int, Reply<Int>) }
        let rates: ActorRef<Rates.Message>
        var rate = 0

        mutating func started(_ context: borrowing Context<Message>) async throws {
            rate = try await rates.ask { .rate("EUR", $0) }
        }

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            switch message {
            case .convert(let euros, let reply): reply(euros * rate)
            }
        }
    }

    /// In a separate process, because the abandoned call keeps its thread.
    static func replaceHungConnection() async throws {
        let system = ActorSystem("bank")
        let rates = try system.spawn("rates", options: .permanent) { Rates() }
        for _ in 1...4 {
            do {
                print(try await rates.ask { .rate("EUR", $0) })
            } catch AskError.timeout {
                print("no answer")
                rates.kill()
            }
        }
        #expect(takePrinted() == ["108", "108", "no answer", "108"])
        await system.shutdown()
    }

    private static func supervision(_ system: ActorSystem, bob: AccountRef) async throws {
        let byError = SpawnOptions(restart: .permanent) { error in
            switch error {
            case is DecodingError: .resume  // keeps the state, and receives the next message
            case is CancellationError: .stop  // ends without a restart
            default: .restart
            }
        }
        try system.spawn("tolerant-rates", options: byError) { Rates() }
        let (_, exchange) = try system.spawnSupervisor("exchange", strategy: .restForOne) { context in
            let rates = try context.spawn("rates") { Rates() }
            let desk = try context.spawn("desk") { Desk(rates: rates) }
            return (rates: rates, desk: desk)
        }
        print(try await exchange.desk.ask { .convert(euros: 5, $0) })  // 540
        var patient = SpawnOptions(restart: .permanent, backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(10)))
        patient.restartsWithoutLimit = true
        try system.spawn("patient-rates", options: patient) { Rates() }
        let reviews = try system.spawn("reviews") {
            DynamicSupervisor(limit: 100) { (account: ActorRef<Account.Message>) in Auditor(account: account) }
        }
        let review = try await reviews.start(bob)
        try await reviews.stop(review)
        try system.spawn { Watcher(account: bob) }
        #expect(takePrinted() == ["540"])
        let closed = try system.spawn("closed") { Account() }
        let watcher = try system.spawn { Watcher(account: closed) }
        closed.kill()
        _ = try await watcher.terminated()
        #expect(BankReporters.printed.entries.contains("/closed has ended: killed"))
    }

    // MARK: Blocking

    struct Archive: Behavior {
        enum Message { case read(String, Reply<String?>) }

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .read(let path, let reply):
                reply(try context.blocking { try? String(contentsOfFile: path, encoding: .utf8) })
            }
        }
    }

    struct Totals: AsyncBehavior {
        enum Message { case sum([ActorRef<Account.Message>], Reply<Int>) }

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) async throws {
            switch message {
            case .sum(let accounts, let reply):
                var sum = 0
                for account in accounts { sum += try await account.ask { .balance($0) } }
                reply(sum)
            }
        }
    }

    struct Ledger: AsyncBehavior {
        let load: @Sendable () async throws -> [String]
        let save: @Sendable ([String]) async throws -> Void
        var entries: [String] = []

        mutating func started(_ context: borrowing Context<String>) async throws { entries = try await load() }
        mutating func receive(_ entry: String, _ context: borrowing Context<String>) { entries.append(entry) }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<String>) async throws {
            try await save(entries)
        }
    }

    struct CreditChecks: Behavior {
        enum Message { case check(String, Reply<Int>), fetched(Result<Int, any Error>, Reply<Int>) }
        let fetchScore: @Sendable (String) async throws -> Int

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            switch message {
            case .check(let name, let reply):
                context.run({ [fetchScore] in try await fetchScore(name) }) { .fetched($0, reply) }
            case .fetched(let score, let reply): reply(with: score)
            }
        }
    }

    struct Ticker: Behavior {
        enum Message { case price(Int) }
        let prices: AsyncStream<Int>

        mutating func started(_ context: borrowing Context<Message>) {
            context.subscribe(to: prices) { .price($0) }
        }

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) { print(message) }
    }

    private nonisolated struct Caller {
        func balance(of account: ActorRef<Account.Message>) throws -> Int {
            try account.askBlocking { .balance($0) }
        }
    }

    private static func blocking(_ system: ActorSystem, alice: AccountRef, bob: AccountRef) async throws {
        let totals = try system.spawn("totals") { Totals() }
        print(try await totals.ask { .sum([alice, bob], $0) })  // 10
        #expect(takePrinted() == ["10"])
        #expect(try await system.spawn { Archive() }.ask { .read("/no/such/file", $0) } == nil)
        #expect(try await system.spawn { CreditChecks { $0.count } }.ask { .check("alice", $0) } == 5)
        let saved = Journal<[String]>()
        let ledger = try system.spawn { Ledger(load: { ["rent"] }, save: { saved.note($0) }) }
        ledger.send("tea")
        ledger.stop()
        #expect(await saved.first(1) == [["rent", "tea"]])
        let balances = Journal<Int?>()
        await onOwnThread { balances.note(try? Caller().balance(of: alice)) }
        #expect(balances.entries == [10])
    }

    // MARK: Agents

    struct OutOfNotes: Error {}

    struct Fees: OpenBehavior {
        var cents = 50

        mutating func receive(_ reply: Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(cents) }
    }

    private static func agents(_ system: ActorSystem) async throws {
        let visits = Agent(0, in: system)
        visits.send { $0 += 1 }
        print(try await visits.get())  // 1
        let ticket = try await visits.ask { count in
            count += 1
            return count
        }
        print(ticket)  // 2
        let receipts = Agent([String](), in: system)
        var rules = AgentRules<Int>()
        rules.validator = { count in if count < 0 { throw OutOfNotes() } }
        rules.onError = .continue { error, _ in print("refused: \(error)") }
        let notes = try Agent(2, in: system, name: "notes", rules: rules)

        for customer in 1...3 {
            notes.send { count in
                count -= 1
                receipts.send { $0.append("a note for customer \(customer)") }
            }
        }
        await notes.settled()
        print(try await receipts.get().count)  // 2
        try system.registry.register("visits", visits)
        system.registry.agent("visits", of: Int.self)?.send { $0 += 1 }
        let fees = try system.spawn("fees") { Fees() }
        fees.run { (fees: inout Fees, context) in fees.cents = 70 }
        print(try await fees.ask { $0 })  // 70
        #expect(takePrinted() == ["1", "2", "refused: OutOfNotes()", "2", "70"])
        #expect(try await visits.get() == 3)
    }

    // MARK: Delivery and order

    struct Vault: Behavior {
        enum Message { case unlock, enter(Reply<Void>) }
        var isOpen = false

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .unlock:
                isOpen = true
                context.unstash()
            case .enter(let reply): if isOpen { reply() } else { try context.stash(message) }
            }
        }
    }

    private static func delivery(_ system: ActorSystem) async throws {
        let bounded = SpawnOptions(mailbox: .bounded(100, overflow: .rejectNewest))
        let donations = try system.spawn("donations", options: bounded) { Account() }
        if donations.offer(.deposit(5)) != nil { print("busy, try again later") }
        #expect(try await donations.ask { .balance($0) } == 5)
        let vault = try system.spawn { Vault() }
        let customer = try Probe<Vault.Message>(in: system)
        async let entered: Void = customer.ref.ask { .enter($0) }
        vault.send(try await customer.next())
        vault.send(.unlock)
        try await entered
    }

    // MARK: Finding actors, and sharing work

    private static func findingActors(_ system: ActorSystem, alice: AccountRef, bob: AccountRef) async throws {
        let treasury = try system.spawn { Account() }
        try system.registry.register("treasury", treasury)
        system.registry.lookup("treasury", of: Account.Message.self)?.send(.deposit(100))
        let accounts = try system.spawn("accounts") {
            KeyedActors(idleTime: .seconds(600)) { (owner: String) in Account() }
        }
        accounts.send(.deposit(10), to: "carol")
        print(try await accounts.ask("carol") { .balance($0) })  // 10
        let savers = system.registry.group("savers", of: Account.Message.self)
        savers.join(alice)
        savers.join(bob)
        savers.broadcast(.deposit(5))
        let bonuses = Topic<Int>()
        bonuses.subscribe(alice) { .deposit($0) }
        bonuses.publish(3)
        print(try await alice.ask { .balance($0) })  // 18
        #expect(takePrinted() == ["10", "18"])
        #expect(try await treasury.ask { .balance($0) } == 100)
    }

    private static func sharingWork(_ system: ActorSystem, alice: AccountRef, bob: AccountRef) async throws {
        let statements = try WorkerPool(workers: 4, in: system) { (account: ActorRef<Account.Message>) in
            let total = try await account.ask { .balance($0) }
            return "\(account): \(total)"
        }
        async let first = statements.submit(alice)
        async let second = statements.submit(bob)
        print(try await [first, second].joined(separator: ", "))  // /alice: 18, /branch/bob: 5
        let payments = Channel<Int>(capacity: 8)
        let refunds = Channel<Int>(capacity: 8)
        try await payments.send(30)
        try await refunds.send(10)
        payments.close()
        refunds.close()

        let changes: [SelectCase<Int>] = [.receive(from: payments) { $0 }, .receive(from: refunds) { -$0 }]
        var income = 0
        while let change = try await select(fairly: changes) { income += change }
        print(income)  // 20
        #expect(takePrinted() == ["/alice: 18, /branch/bob: 5", "20"])
    }

    // MARK: Surviving traps

    struct Parser: Behavior {
        enum Message { case parse([UInt8]), count(Reply<Int>) }
        var count = 0

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            switch message {
            case .parse(let bytes): count += Int(bytes[0])
            case .count(let reply): reply(count)
            }
        }
    }

    /// In a separate process, because it loses a thread.
    static func surviveTrap() async throws {
        let imports = ActorSystem("imports", trapIsolation: .upTo(32))
        let parser = try imports.spawn("parser", options: .permanent) { Parser() }
        parser.send(.parse([]))  // traps: the parser is restarted, the others continue
        print(try await parser.ask { .count($0) })  // 0
        #expect(takePrinted() == ["0"])
        await imports.shutdown()
    }
}
