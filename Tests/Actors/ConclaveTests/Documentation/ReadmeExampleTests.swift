// Examples of README.md

import ConclaveTestSupport
import ClockTestSupport
import Conclave
import Testing

/// The examples in README.md that need only `Conclave`, compiled and run.
private enum Readme {
    struct Account: Behavior {
        enum Message { case deposit(Int), balance(Reply<Int>) }
        var total = 0

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .deposit(let amount): total += amount
            case .balance(let reply): reply(total)
            }
        }
    }

    static func account(print: (Any) -> Void) async throws {
        let system = ActorSystem("bank")
        let account = try system.spawn("alice") { Account() }
        account.send(.deposit(10))
        print(try await account.ask { .balance($0) })  // 10
        await system.shutdown()
    }

    struct Jammed: Error {}
    struct Tickets: Behavior {
        var last = 0

        mutating func receive(_ reply: Reply<Int>, _ context: borrowing Context<Reply<Int>>) throws {
            last += 1
            if last == 3 { throw Jammed() }
            reply(last)
        }
    }

    static func supervised(print: (Any) -> Void) async throws {
        let system = ActorSystem("office")
        let (_, tickets) = try system.spawnSupervisor("desk") { context in
            try context.spawn("tickets") { Tickets() }
        }
        var answers: [String] = []
        for _ in 1...4 {
            let number: Int? = try? await tickets.ask { $0 }
            answers.append(number?.description ?? "failed")
        }
        print(answers)  // ["1", "2", "failed", "1"]
        await system.shutdown()
    }

    static func agent(print: (Any) -> Void) async throws {
        let system = ActorSystem("game")
        let scores = Agent([3, 1], in: system)
        scores.send { $0.append(2) }
        scores.send { $0.sort() }
        print(try await scores.get())  // [1, 2, 3]
        await system.shutdown()
    }
}

@Suite(.admitted(.alone)) struct ReadmeExampleTests {
    private func check(_ heading: String, _ run: ((Any) -> Void) async throws -> Void) async throws {
        let example = try ReadmeExample(heading)
        var printed: [String] = []
        try await withPauselessClock { try await run { printed.append("\($0)") } }
        #expect(printed.joined(separator: "\n") == example.output)
    }

    @Test("the README's first actor is compiled here, and prints what it says", .proves("shape-2"))
    func account() async throws { try await check("An actor in one process", Readme.account) }

    @Test("the README's supervised child is compiled here, and prints what it says", .proves("shape-2"))
    func supervised() async throws { try await check("A supervised child", Readme.supervised) }

    @Test("the README's agent is compiled here, and prints what it says", .proves("shape-2"))
    func agent() async throws { try await check("Closures as messages", Readme.agent) }
}
