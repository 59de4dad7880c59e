// The likeliest mistakes of newcomers. `Scripts/rules/mistakes` compiles this file, and reads the errors.

import Conclave
import ConclaveCluster

struct Counter: Behavior {
    enum Message {
        case add(Int)
        case get(Reply<Int>)
        case take(Int, Reply<Bool>)
    }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {}
}

struct Account: DurableBehavior {
    static let kind = "account"

    enum Message: Codable {
        case credit(Int)
        case balance(Reply<Int>)
    }

    func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {}
}

func forgetTheReply(_ counter: ActorRef<Counter.Message>, _ accounts: DurableRef<Account>) async throws {
    // error: expects argument of type 'Reply<Int>'
    _ = try await counter.ask { .get }
    // error: expects argument of type 'Reply<Int>'
    let _: Int = try await counter.ask(timeout: .seconds(1)) { .get }
    // error: expects argument of type 'Reply<Int>'
    print(try await counter.ask { .get })
    // error: missing argument for parameter #2
    _ = try await counter.ask { .take(1) }
    // error: expects argument of type 'Reply<Int>'
    _ = try await accounts.ask("ann") { .balance }
    // error: expects argument of type 'Reply<Int>'
    _ = try await accounts.ask("ann", requestID: "1") { .balance }
}

func forgetTheReplyWithoutATask(_ counter: ActorRef<Counter.Message>, _ context: borrowing Context<Bool>) throws {
    // error: expects argument of type 'Reply<Int>'
    _ = try counter.askBlocking { .get }
    // error: expects argument of type 'Reply<Int>'
    context.ask(counter, { .get }, { _ in true })
    // error: expects argument of type 'Reply<Int>'
    context.ask(counter, holdingMailbox: true, { .get }, { _ in true })
}

func askInsteadOfSend(_ counter: ActorRef<Counter.Message>, _ accounts: DurableRef<Account>) async throws {
    // error: use send
    try await counter.ask { .add(1) }
    // error: use send
    try await accounts.ask("ann") { .credit(1) }
}

func sendInsteadOfAsk(_ counter: ActorRef<Counter.Message>) {
    // error: expects argument of type 'Reply<Int>'
    counter.send(.get)
}

func askWithoutAClosure(_ counter: ActorRef<Counter.Message>) async throws {
    // error: has no member 'get'
    _ = try await counter.ask(.get)
}

func expectAnotherAnswer(_ counter: ActorRef<Counter.Message>) async throws {
    // error: cannot convert value of type 'Int' to specified type 'String'
    let _: String = try await counter.ask { .get($0) }
}

func misspellACase(_ counter: ActorRef<Counter.Message>) async throws {
    // error: has no member 'gett'
    _ = try await counter.ask { .gett($0) }
}

func forgetTheKey(_ accounts: DurableRef<Account>) async throws {
    // error: 'KeyedMessage<String, Account.Message>' has no member
    _ = try await accounts.ask { .balance($0) }
    // error: 'KeyedMessage<String, Account.Message>' has no member
    accounts.send(.credit(1))
}

func spawnWithoutAClosure(_ system: ActorSystem) throws {
    // error: to expected argument type '@Sendable () throws -> Child'
    try system.spawn("counter", Counter())
}

// error: does not conform to protocol 'Behavior'
struct WithoutBorrowing: Behavior {
    // error: must specify ownership
    func receive(_ message: Int, _ context: Context<Int>) {}
}

struct WithoutMutating: Behavior {
    var total = 0

    // error: 'self' is immutable
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) { total += message }
}

// error: does not conform to protocol 'Behavior'
struct AwaitsInABehavior: Behavior {
    typealias Message = Int

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {}
}
