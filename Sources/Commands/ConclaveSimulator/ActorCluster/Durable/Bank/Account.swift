import ConclaveCluster

/// A durable account that lists its turns, so that each reply shows a part of its history.
struct Account: DurableBehavior {
    static let kind = "account"
    static let openingBalance = 100
    static let tickInterval = Duration.seconds(3)

    struct Transfer: Codable, Sendable {
        let id: Int
        let amount: Int
        let receiver: String
        /// If it is set, a timer sends the money.
        let delayMilliseconds: Int?
    }

    /// One turn that changed the account.
    enum Entry: Hashable {
        case paid(Int)
        case timerFired(Int)
        case credited(Int)
        case ticked

        /// Numbers are much faster to encode than cases.
        var code: Int {
            switch self {
            case .paid(let id): 4 * id
            case .timerFired(let id): 4 * id + 1
            case .credited(let id): 4 * id + 2
            case .ticked: 3
            }
        }

        init(code: Int) { self = [.paid(code / 4), .timerFired(code / 4), .credited(code / 4), .ticked][code % 4] }
    }

    enum Message: Codable, Sendable {
        /// The checker knows the first `known` entries, so the account forgets them.
        case pay(Transfer, known: Int, Reply<Account>?)
        case read(Reply<Account>)
        case startTicking(Reply<Done>)
        case timerFired(Transfer)
        case credit(Transfer)
        case tick
    }

    struct Overdrawn: Error {}

    var balance = Account.openingBalance
    /// How many entries come before `entries`.
    var forgotten = 0
    var entries: [Int] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .pay(let transfer, let known, let reply):
            let count = max(0, min(known - forgotten, entries.count))
            entries.removeFirst(count)
            forgotten += count
            entries.append(Entry.paid(transfer.id).code)
            balance -= transfer.amount
            if let delay = transfer.delayMilliseconds {
                try turn.startTimer("\(transfer.id)", after: .milliseconds(delay), send: .timerFired(transfer))
            } else {
                try turn.send(.credit(transfer), to: Self.self, key: transfer.receiver)
            }
            reply?(self)
            // Last on purpose: the throw must undo the changes, the send and the reply.
            if balance < 0 { throw Overdrawn() }
        case .read(let reply): reply(self)
        case .startTicking(let reply):
            try turn.startTimer("tick", every: Self.tickInterval, send: .tick)
            reply()
        case .timerFired(let transfer):
            entries.append(Entry.timerFired(transfer.id).code)
            try turn.send(.credit(transfer), to: Self.self, key: transfer.receiver)
        case .credit(let transfer):
            entries.append(Entry.credited(transfer.id).code)
            balance += transfer.amount
        case .tick: entries.append(Entry.ticked.code)
        }
    }
}
