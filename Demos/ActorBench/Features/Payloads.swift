// What the features carry, and the actors that receive it.
//
// The compiler does not specialize a generic type's conformance to `Behavior`, which would slow down both sides of
// each row. So each payload declares concrete actors, as a program would. Protocol extensions have their handlers.

import Conclave

protocol Payload: Sendable {
    associatedtype Sink: Adding where Sink.Message == Self
    associatedtype Stepper: Stepping where Stepper.Message == Self
    associatedtype AsyncStepper: AsyncStepping where AsyncStepper.Message == Self
    associatedtype Echo: Echoing where Echo.Value == Self

    static var name: String { get }
    var number: Int { get }

    init(number: Int)
}

extension Int: Payload {
    struct Sink: Adding {
        typealias Message = Int
        var tally: Tally
    }

    struct Stepper: Stepping {
        typealias Message = Int
        var tally: Tally
        let step: Step<Int>
    }

    struct AsyncStepper: AsyncStepping {
        typealias Message = Int
        var tally: Tally
        let step: AsyncStep<Int>
    }

    struct Echo: Echoing {
        typealias Value = Int
    }

    static var name: String { "number" }
    var number: Int { self }

    init(number: Int) { self = number }
}

struct Note: Payload {
    struct Sink: Adding {
        typealias Message = Note
        var tally: Tally
    }

    struct Stepper: Stepping {
        typealias Message = Note
        var tally: Tally
        let step: Step<Note>
    }

    struct AsyncStepper: AsyncStepping {
        typealias Message = Note
        var tally: Tally
        let step: AsyncStep<Note>
    }

    struct Echo: Echoing {
        typealias Value = Note
    }

    static var name: String { "struct" }
    let number: Int
    /// A literal, because allocating a string would hide the cost of a feature.
    let text = "the quick brown fox jumps over the lazy dog"
}

/// Checks that the numbers from 1 to `count` arrive, in any order. Then it arrives at the latch.
struct Tally: Sendable {
    let count: Int
    /// A task or thread that may outlast the run must keep the latch alive.
    let latch: LatchReference
    var received = 0
    var sum = 0

    mutating func add(_ payload: some Payload) {
        received += 1
        sum += payload.number
        guard received >= count else { return }
        precondition(received == count && sum == count * (count + 1) / 2, "a message was lost or repeated")
        latch.arrive()
    }
}

/// Adds each message to its tally.
protocol Adding: OpenBehavior where Message: Payload {
    var tally: Tally { get set }

    init(tally: Tally)
}

extension Adding {
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) { tally.add(message) }
}

typealias Step<Message> = @Sendable (Message, inout Tally, borrowing Context<Message>) throws -> Void

/// Calls `step` with each message.
protocol Stepping: Behavior {
    var tally: Tally { get set }
    var step: Step<Message> { get }

    init(tally: Tally, step: @escaping Step<Message>)
}

extension Stepping {
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        try step(message, &tally, context)
    }
}

typealias AsyncStep<Message> = @Sendable (Message, inout Tally, borrowing Context<Message>) async throws -> Void

/// Awaits `step` with each message.
protocol AsyncStepping: AsyncBehavior {
    var tally: Tally { get set }
    var step: AsyncStep<Message> { get }

    init(tally: Tally, step: @escaping AsyncStep<Message>)
}

extension AsyncStepping {
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        try await step(message, &tally, context)
    }
}

enum EchoRequest<Value: Sendable>: Sendable {
    case send(Value, to: ActorRef<Value>)
    case ask(Value, Reply<Value>)
}

/// Returns the value of each request.
protocol Echoing: Behavior where Message == EchoRequest<Value> {
    associatedtype Value: Sendable

    init()
}

extension Echoing {
    func receive(_ request: consuming EchoRequest<Value>, _ context: borrowing Context<EchoRequest<Value>>) {
        switch request {
        case .send(let value, let sender): sender.send(value)
        case .ask(let value, let reply): reply(value)
        }
    }
}
