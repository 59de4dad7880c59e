// The service, as the tutorial "A durable bank" builds it.

import ConclaveCluster

/// One for each name. The new balance and the credit to the other account commit together.
struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
        case balance(Reply<Int>)
    }
    var balance = 100

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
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

/// Repeats each call until it has an answer. The request id makes a repeated payment count once.
struct Bank: Sendable {
    let accounts: ActorRef<KeyedMessage<String, Account.Message>>

    init(_ cluster: ActorCluster) throws { accounts = try cluster.host(Account.self) }

    func pay(_ amount: Int, from: String, to: String, id: String) async throws -> Bool {
        try await retrying { try await accounts.ask(from, requestID: id) { .pay(amount, to: to, $0) } }
    }

    func balance(of name: String) async throws -> Int {
        try await retrying { try await accounts.ask(name) { .balance($0) } }
    }

    private func retrying<Value>(_ call: () async throws -> Value) async throws -> Value {
        while true {
            do { return try await call() } catch AskError.timeout {
                continue
            } catch let error as ClusterError where error.reason == .outcomeUnknown { continue }
        }
    }
}
