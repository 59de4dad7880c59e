// Examples of README.md

import ConclaveCluster

struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
        case balance(Reply<Int>)
    }
    var balance = 100

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .credit(let amount): balance += amount
        case .pay(let amount, let other, let reply):
            guard amount > 0, amount <= balance else { return reply(false) }
            balance -= amount
            try turn.send(.credit(amount), to: Account.self, key: other)
            reply(true)
        case .balance(let reply): reply(balance)
        }
    }
}

let system = ActorSystem("bank")
let cluster = try await ActorCluster(directory: "bank-data", in: system)
let accounts = try cluster.host(Account.self)
let paid = try await accounts.ask("ann") { .pay(10, to: "bob", $0) }
let left = try await accounts.ask("ann") { .balance($0) }
print(paid, left)  // true 90, and true 80 in the next run
await system.shutdown()
