// Supervised accounts: one crashes on purpose and is restarted. The others continue.

import Conclave
import ConclaveDemoSupport

/// An account: an actor that accepts only these messages.
struct Account: Behavior {
    enum Message {
        case deposit(Int)
        case withdraw(Int, Reply<Bool>)
        case balance(Reply<Int>)
        /// Makes the handler throw.
        case corrupt
    }
    struct CorruptMessage: Error {}

    var balance: Int

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .deposit(let amount): balance += amount
        case .withdraw(let amount, let reply):
            let isCovered = amount <= balance
            if isCovered { balance -= amount }
            reply(isCovered)
        case .balance(let reply): reply(balance)
        case .corrupt: throw CorruptMessage()
        }
    }
}

/// The bank supervises its accounts and registers them under their names.
let openingBalance = 100
let customers = ["alice", "bob"]

func bank() -> Supervisor {
    Supervisor { context in
        for customer in customers {
            let account = try context.spawn(customer) { Account(balance: openingBalance) }
            try context.system.registry.register(customer, account)
        }
    }
}

@main
struct BankDemo {
    static func main() async throws {
        let demo = Demo(
            "bank",
            about: """
                Bank: accounts are actors below a supervisor. If a handler throws, its actor fails. The supervisor restarts
                it with the same reference and mailbox, and the others continue.
                """
        )
        // The demo prints failures at the end.
        let system = ActorSystem("bank", failureOutput: .none)
        let events = system.events.events()
        let supervisor = try system.spawn(
            "bank",
            options: SpawnOptions(intensity: RestartIntensity(3, per: .seconds(5)))
        ) { bank() }
        guard let alice = system.registry.lookup("alice", of: Account.Message.self),
            let bob = system.registry.lookup("bob", of: Account.Message.self)
        else { fatalError("the accounts are registered once the bank has started") }

        demo.part("A transfer: one message each way, in order")
        let isCovered = try await alice.ask { .withdraw(30, $0) }
        if isCovered { bob.send(.deposit(30)) }
        demo.expect(try await alice.ask { .balance($0) } == 70, "alice has 70")
        demo.expect(try await bob.ask { .balance($0) } == 130, "bob has 130")

        demo.part("A crash on purpose: a corrupt message, followed by a deposit")
        alice.send(.corrupt)
        alice.send(.deposit(5))
        let balance = try await alice.ask { .balance($0) }
        print(
            "   alice's account was restarted with its opening balance of \(openingBalance); the deposit was still in its mailbox"
        )
        demo.expect(
            balance == openingBalance + 5,
            "alice has \(balance): store elsewhere what must survive a crash"
        )
        demo.expect(try await bob.ask { .balance($0) } == 130, "bob still has 130: his account was not affected")
        demo.expect(system.counts.restarts == 1, "the system counts one restart")

        demo.part("Too many crashes: four in five seconds are more than the bank's restart intensity allows")
        for _ in 0..<3 { alice.send(.corrupt) }
        _ = try await supervisor.terminated()
        demo.expect(
            system.counts.restartLimitsExceeded == 1,
            "the supervisor gave up instead of restarting forever, and the bank has ended"
        )
        demo.expect(system.registry.names.isEmpty, "the names are free again")
        bob.send(.deposit(1))
        demo.expect(system.counts.deadLetters > 0, "a deposit sent now becomes a dead letter")

        await system.shutdown()
        demo.part("The events of the system")
        for await event in events {
            switch event {
            case .actorFailed(let path, let error): print("   \(path) failed: \(error)")
            case .actorRestarted(let path, let restarts): print("   \(path) was started again (\(restarts))")
            case .actorStopped(let path, let reason): print("   \(path) ended: \(reason)")
            case .deadLetter(let letter): print("   dead letter for \(letter.recipient)")
            default: break
            }
        }
    }
}
