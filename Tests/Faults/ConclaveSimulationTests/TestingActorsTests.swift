// Examples of Sources/Manual/Testing/TestingActors.md

import ClockTestSupport
import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Foundation
import Testing

private struct Overdrawn: Error {}

private struct Account: Behavior {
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

private struct Teller: AsyncBehavior {
    enum Message { case pay(Int) }
    let account: ActorRef<Account.Message>
    let cash: ActorRef<Int>

    mutating func receive(_ message: Message, _ context: borrowing Context<Message>) async throws {
        guard case .pay(let amount) = message else { return }
        let balance = try await account.ask { .balance($0) }
        guard amount <= balance else { return }
        account.send(.deposit(-amount))
        cash.send(amount)
    }
}

/// The teller after the guide's correction.
private struct CarefulTeller: AsyncBehavior {
    typealias Message = Teller.Message
    let account: ActorRef<Account.Message>
    let cash: ActorRef<Int>

    mutating func receive(_ message: Message, _ context: borrowing Context<Message>) async throws {
        guard case .pay(let amount) = message else { return }
        do {
            try await account.ask { .withdraw(amount, $0) }
            cash.send(amount)
        } catch is Overdrawn {}
    }
}

@Suite(.admitted(.realTime)) struct TestingActorsTests {
    @Test func depositsAddUp() async throws {
        try await withPauselessClock {
            let system = ActorSystem("test")
            let account = try system.spawn { Account() }
            account.send(.deposit(10))
            account.send(.deposit(5))
            #expect(try await account.ask { .balance($0) } == 15)
            await system.shutdown()
            #expect(system.deadLetterCount == 0)
        }
    }

    @Test func tellerPaysOnlyWhatIsCovered() async throws {
        try await withPauselessClock {
            let system = ActorSystem("test")
            let account = try system.spawn { Account(total: 100) }
            let cash = try Probe<Int>(in: system)
            let teller = try system.spawn { Teller(account: account, cash: cash.ref) }
            teller.send(.pay(70))
            teller.send(.pay(70))
            teller.send(.pay(30))
            #expect(try await cash.next() == 70)
            #expect(try await cash.next() == 30)
            await system.shutdown()
        }
    }

    private func twoTellers(_ simulation: Simulation) throws {
        let system = try simulation.machine("bank") { _ in }.system
        let alice = try system.spawn("alice") { Account(total: 100) }
        let cash = try Probe<Int>("cash", in: system)
        let tellers = try (1...2).map { number in
            try system.spawn("teller-\(number)") { Teller(account: alice, cash: cash.ref) }
        }
        simulation.always("alice is not overdrawn") {
            simulation.state(of: alice, as: Account.self)?.total ?? 0 >= 0
        }
        try simulation.run {
            for teller in tellers { teller.send(.pay(70)) }
        }
        try simulation.eventually("alice has paid once", within: .seconds(1)) {
            try await alice.ask { .balance($0) } == 30
        }
    }

    @Test func noAccountIsOverdrawn() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: exampleSeeds(200), twoTellers)
        }
        // The run's number, the order of the lines and the replay code depend on the search.
        func steps(_ report: String) -> [String] {
            let lines = report.split(separator: "\n").filter { $0.hasPrefix("  ") }
            return lines.map { String($0.dropFirst(12)) }.sorted()
        }
        let page = try Documentation.article("TestingActors")
        let story = try #require(page.components(separatedBy: "```").first { $0.hasPrefix("\nRun ") })
        #expect(steps(story) == steps(failure.description), "\(failure)")
    }

    @Test("the corrected tellers pay once with every seed")
    func carefulTellers() throws {
        try Simulation.explore(seeds: exampleSeeds(200)) { simulation in
            let system = try simulation.machine("bank") { _ in }.system
            let alice = try system.spawn { Account(total: 100) }
            let cash = try Probe<Int>(in: system)
            for _ in 1...2 { try system.spawn { CarefulTeller(account: alice, cash: cash.ref) }.send(.pay(70)) }
            try simulation.advance(by: .seconds(10))
            if simulation.state(of: alice, as: Account.self)?.total != 30 { simulation.fail("alice has not paid once") }
        }
    }

    @Test func bankAnswersAfterFaults() throws {
        try Simulation.explore(seeds: exampleSeeds(20)) { simulation in
            let bank = try simulation.machine("bank") { machine in
                try machine.system.registry.register("alice", machine.system.spawn("alice") { Account() })
            }
            bank.injectFaults(for: .seconds(30))
            try simulation.eventually("the account answers", within: .seconds(1)) {
                let alice = bank.system.registry.lookup("alice", of: Account.Message.self)
                return try await alice?.ask { .balance($0) } != nil
            }
        }
    }
}
