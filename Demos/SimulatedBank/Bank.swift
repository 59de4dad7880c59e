// The bank: ordinary actors, without any code for the simulation.

import Conclave

/// An account.
struct Account: Behavior {
    enum Message {
        case balance(Reply<Int>)
        /// Takes money without a check. The sender has checked the balance.
        case take(Int)
        /// Takes money if the balance covers it. Answers whether it did.
        case withdraw(Int, Reply<Bool>)
        case deposit(Int)
    }

    var balance = 100

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .balance(let reply): reply(balance)
        case .take(let amount): balance -= amount
        case .withdraw(let amount, let reply):
            let isCovered = amount <= balance
            if isCovered { balance -= amount }
            reply(isCovered)
        case .deposit(let amount): balance += amount
        }
    }
}

/// A customer's order.
struct Transfer: Sendable {
    var from: String
    var to: String
    var amount: Int
}

enum TellerMessage {
    case transfer(Transfer)
    /// An account's answer; nil if it did not answer.
    case sawBalance(Transfer, Int?)
    case withdrawn(Transfer, Bool)
}

/// Checks the balance first and takes the money later. In between, another teller may have checked it too.
struct HastyTeller: Behavior {
    let accounts: [String: ActorRef<Account.Message>]

    mutating func receive(_ message: consuming TellerMessage, _ context: borrowing Context<TellerMessage>) {
        switch consume message {
        case .transfer(let order):
            guard let from = accounts[order.from] else { return }
            context.ask(from) {
                .balance($0)
            } _: {
                .sawBalance(order, try? $0.get())
            }
        case .sawBalance(let order, let balance):
            guard let balance, balance >= order.amount else { return }
            accounts[order.from]?.send(.take(order.amount))
            accounts[order.to]?.send(.deposit(order.amount))
        case .withdrawn: break
        }
    }
}

/// Sends one message that both checks the balance and takes the money.
struct CarefulTeller: Behavior {
    let accounts: [String: ActorRef<Account.Message>]

    mutating func receive(_ message: consuming TellerMessage, _ context: borrowing Context<TellerMessage>) {
        switch consume message {
        case .transfer(let order):
            guard let from = accounts[order.from] else { return }
            context.ask(from) {
                .withdraw(order.amount, $0)
            } _: {
                .withdrawn(order, (try? $0.get()) ?? false)
            }
        case .withdrawn(let order, let isCovered):
            if isCovered { accounts[order.to]?.send(.deposit(order.amount)) }
        case .sawBalance: break
        }
    }
}
