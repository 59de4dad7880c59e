// The cost of sending and spawning.

import Conclave

// MARK: Fork-join throughput: one sender floods 60 actors

struct Sink: Behavior {
    static let actors = 60
    static let messages = 100_000
    let results: Results
    var count = 0

    mutating func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {
        busy(10, seed: number)
        count += 1
        guard count == Self.messages else { return }
        results.send(count)
        context.stop()
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let sinks = try (0..<actors).map { _ in try system.spawn { Sink(results: results) } }
        for number in 1...messages { for sink in sinks { sink.send(number) } }
    }
}

// MARK: Fork-join creation: each actor handles one message

struct OneShot: Behavior {
    static let actors = 500_000
    let results: Results

    func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {
        busy(10, seed: number)
        results.send(1)
        context.stop()
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        for number in 1...actors { try system.spawn { OneShot(results: results) }.send(number) }
    }
}

// MARK: Fibonacci: an actor for each call

struct Fibonacci: Behavior {
    enum Message { case request(Int), response(Int) }
    let parent: ActorRef<Message>
    var first: Int?

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .request(...2): finish(1, context)
        case .request(let n):
            let myself = context.myself
            for m in [n - 1, n - 2] { try context.spawn { Fibonacci(parent: myself) }.send(.request(m)) }
        case .response(let value): if let first { finish(first + value, context) } else { first = value }
        }
    }

    func finish(_ value: Int, _ context: borrowing Context<Message>) {
        parent.send(.response(value))
        context.stop()
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let top = try system.spawn { Relay<Message> { if case .response(let value) = $0 { results.send(value) } } }
        try system.spawn { Fibonacci(parent: top) }.send(.request(28))
    }
}

// MARK: Chameneos: 100 creatures meet in pairs at one mall

struct Mall: Behavior {
    struct Visit { let color: Int, creature: ActorRef<Chameneo.Message> }
    static let creatures = 100
    static let meetings = 1_000_000
    var left = meetings
    var waiting: ActorRef<Chameneo.Message>?

    mutating func receive(_ visit: consuming Visit, _ context: borrowing Context<Visit>) {
        guard left > 0 else { return visit.creature.send(.fade) }
        guard let other = waiting.take() else { return waiting = visit.creature }
        left -= 1
        other.send(.meet(visit))
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let mall = try system.spawn { Mall() }
        for id in 0..<creatures { try system.spawn { Chameneo(mall: mall, results: results, color: id % 3) } }
    }
}

struct Chameneo: Behavior {
    enum Message { case meet(Mall.Visit), change(Int), fade }
    let mall: ActorRef<Mall.Visit>, results: Results
    var color: Int
    var meetings = 0

    func started(_ context: borrowing Context<Message>) { visit(context) }
    func visit(_ context: borrowing Context<Message>) { mall.send(Mall.Visit(color: color, creature: context.myself)) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .meet(let other):
            color = (6 - color - other.color) % 3
            other.creature.send(.change(color))
        case .change(let new): color = new
        case .fade:
            results.send(meetings)
            return context.stop()
        }
        meetings += 1
        visit(context)
    }
}
