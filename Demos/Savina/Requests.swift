// Actors that wait for replies.

import Conclave

// MARK: Concurrent dictionary: 20 clients, one request in ten writes

struct Table: Behavior {
    enum Message { case write(Int, Int, Reply<Int>), read(Int, Reply<Int>) }
    static let clients = 20
    static let requests = 50_000
    static let keys = 524_287
    var values: [Int: Int] = [:]

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .write(let key, let value, let reply):
            values[key] = value
            reply(value)
        case .read(let key, let reply): reply(values[key, default: 0])
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let table = try system.spawn { Table() }
        for id in 1...clients { try system.spawn { Client(table: table, results: results, random: Random(seed: id)) } }
    }
}

struct Client: Behavior {
    typealias Message = Result<Int, any Error>
    let table: ActorRef<Table.Message>, results: Results
    var random: Random
    var key = 0, answers = 0

    mutating func started(_ context: borrowing Context<Message>) { request(context) }

    mutating func request(_ context: borrowing Context<Message>) {
        key = random.next(below: Table.keys)
        let key = key
        let writes = random.next(below: 100) < 10
        context.ask(table, { writes ? .write(key, key, $0) : .read(key, $0) }) { $0 }
    }

    mutating func receive(_ answer: consuming Message, _ context: borrowing Context<Message>) throws {
        let value = try answer.get()
        precondition(value == 0 || value == key)
        answers += 1
        guard answers == Table.requests else { return request(context) }
        results.send(answers)
        context.stop()
    }
}

// MARK: Logistic map: each of ten series waits for its computer before it takes its next order

struct Series: AsyncBehavior {
    enum Message { case next, get }
    static let count = 10
    static let terms = 50_000
    let computer: ActorRef<Computer.Request>, results: Results
    var term: Double

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        switch message {
        case .next: term = try await computer.ask { [term] in Computer.Request(term: term, reply: $0) }
        case .get: results.send(Int(term * 1e6))
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        try run(system, next: .next, get: .get) { Series(computer: $0, results: results, term: $1) }
    }

    static func run<Made: ActorBehavior & SendableMetatype>(
        _ system: ActorSystem,
        next: Made.Message,
        get: Made.Message,
        _ make: @escaping @Sendable (ActorRef<Computer.Request>, Double) -> Made
    ) throws where Made.Message: Sendable {
        let all = try (0..<count).map { id in
            let offset = Double(id) * 0.0025
            let computer = try system.spawn { Computer(rate: 3.46 + offset) }
            return try system.spawn { make(computer, offset) }
        }
        for _ in 0..<terms { for series in all { series.send(next) } }
        for series in all { series.send(get) }
    }
}

/// The same without a task: it holds its mailbox until the answer arrives.
struct HoldingSeries: Behavior {
    enum Message { case next, get, computed(Result<Double, any Error>) }
    let computer: ActorRef<Computer.Request>, results: Results
    var term: Double

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .next:
            let term = term
            context.ask(computer, holdingMailbox: true, { Computer.Request(term: term, reply: $0) }, Message.computed)
        case .computed(let next): term = try next.get()
        case .get: results.send(Int(term * 1e6))
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        try Series.run(system, next: .next, get: .get) { HoldingSeries(computer: $0, results: results, term: $1) }
    }
}

struct Computer: Behavior {
    struct Request { let term: Double, reply: Reply<Double> }
    let rate: Double

    func receive(_ request: consuming Request, _ context: borrowing Context<Request>) {
        request.reply(rate * request.term * (1 - request.term))
    }
}

// MARK: Bank: an account waits for the recipient's receipt before it takes its next message

/// What the teller sends to either kind of account.
protocol AccountMessage: Sendable {
    static func transfer(_ amount: Int, to: ActorRef<Self>, teller: ActorRef<TellerMessage>) -> Self
    static var close: Self { get }
}

enum TellerMessage { case start, done }

struct Account: AsyncBehavior {
    enum Message: AccountMessage {
        case transfer(Int, to: ActorRef<Message>, teller: ActorRef<TellerMessage>), deposit(Int, Reply<Void>), close
    }
    static let count = 1000
    static let transfers = 250_000
    let id: Int, results: Results
    var balance = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        switch message {
        case .transfer(let amount, let recipient, let teller):
            balance -= amount
            try await recipient.ask(timeout: .seconds(60)) { .deposit(amount, $0) }
            teller.send(.done)
        case .deposit(let amount, let reply):
            balance += amount
            reply()
        case .close:
            results.send(id * balance)
            context.stop()
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let accounts = try (0..<count).map { id in try system.spawn { Account(id: id, results: results) } }
        try system.spawn { Teller(accounts: accounts) }.send(.start)
    }
}

/// The same without a task: it holds its mailbox until the receipt arrives.
struct HoldingAccount: Behavior {
    enum Message: AccountMessage {
        case transfer(Int, to: ActorRef<Message>, teller: ActorRef<TellerMessage>), deposit(Int, Reply<Void>), close
        case deposited(Result<Void, any Error>, teller: ActorRef<TellerMessage>)
    }
    let id: Int, results: Results
    var balance = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .transfer(let amount, let recipient, let teller):
            balance -= amount
            context.ask(recipient, timeout: .seconds(60), holdingMailbox: true) {
                .deposit(amount, $0)
            } _: {
                .deposited($0, teller: teller)
            }
        case .deposited(let receipt, let teller):
            try receipt.get()
            teller.send(.done)
        case .deposit(let amount, let reply):
            balance += amount
            reply()
        case .close:
            results.send(id * balance)
            context.stop()
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let accounts = try (0..<Account.count).map { id in try system.spawn { Self(id: id, results: results) } }
        try system.spawn { Teller(accounts: accounts) }.send(.start)
    }
}

struct Teller<Order: AccountMessage>: Behavior {
    typealias Message = TellerMessage
    let accounts: [ActorRef<Order>]
    var done = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .start:
            var random = Random(seed: 1)
            for _ in 0..<Account.transfers {
                // Money moves only to higher numbers, so no accounts wait for each other in a cycle.
                let from = random.next(below: Account.count / 10 * 8)
                let to = from + max(1, random.next(below: Account.count - from))
                accounts[from].send(.transfer(random.next(below: 1000), to: accounts[to], teller: context.myself))
            }
        case .done:
            done += 1
            if done == Account.transfers { for account in accounts { account.send(.close) } }
        }
    }
}
