// The service, as the article "A shop" builds it.

import ConclaveCluster
import Foundation

struct Order: DurableBehavior {
    static let kind = "order"
    enum Step: String, Codable { case new, reserving, charging, shipping, refunding, shipped, soldOut, failed, stuck }
    enum Message: Codable {
        case place(item: String, cents: Int, customer: String? = nil, Reply<Done>)
        case reserved(Bool)
        case charged(JobOutcome<Done>)
        case shipped(JobOutcome<Done>)
        case refunded(JobOutcome<Done>)
    }
    var step = Step.new
    var item = ""
    var cents = 0
    var customer: String?
    var placed: Date?
    var chargeKey = ""
    var isFinished: Bool { [.shipped, .soldOut, .failed, .stuck].contains(step) }

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .place(let item, let cents, let customer, let reply):
            guard step == .new else { return reply() }
            step = .reserving
            self.item = item
            self.cents = cents
            self.customer = customer
            placed = turn.now
            try turn.send(.reserve(order: turn.key), to: Stock.self, key: item)
            reply()
        case .reserved(false): step = .soldOut
        case .reserved(true):
            chargeKey = try turn.start(Charge(order: turn.key, cents: cents)).key
            step = .charging
        case .charged(.done):
            step = .shipping
            try turn.start(Ship(order: turn.key))
        case .shipped(.done): step = .shipped
        case .charged, .shipped:
            step = .refunding
            try turn.send(.putBack, to: Stock.self, key: item)
            try turn.start(Refund(chargeKey: chargeKey))
        case .refunded(.done): step = .failed
        case .refunded(let outcome):
            step = .stuck
            try turn.log("the refund needs an operator: \(outcome)", level: .error)
        }
    }
}

struct Stock: DurableBehavior {
    static let kind = "stock"
    enum Message: Codable { case reserve(order: String), putBack }
    var count = 50

    mutating func receive(_ message: Message, _ turn: inout Turn<Self>) throws {
        guard case .reserve(let order) = message else { return count += 1 }
        try turn.send(.reserved(count > 0), to: Order.self, key: order)
        if count > 0 { count -= 1 }
    }
}

struct Charge: DurableJob {
    static let kind = "charge"
    let order: String, cents: Int
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .charged(outcome) }
}

struct Ship: DurableJob {
    static let kind = "ship"
    let order: String
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .shipped(outcome) }
}

struct Refund: DurableJob {
    static let kind = "refund"
    let chargeKey: String
    func message(for outcome: JobOutcome<Done>) -> Order.Message { .refunded(outcome) }
}

/// Each call has one effect for each key. It throws `JobFailure` if the partner refuses for good.
protocol Partners: Sendable {
    func charge(_ cents: Int, order: String, key: String) async throws -> Done
    func ship(order: String, key: String) async throws -> Done
    /// Undoes the charge with this key, even if that arrives later.
    func refund(key: String) async throws -> Done
}

nonisolated func openShop(on cluster: ActorCluster, _ partners: some Partners) throws {
    try cluster.host(Order.self)
    try cluster.host(Stock.self)
    try cluster.run(Charge.self, timeout: .seconds(5), attempts: 3) { job, attempt in
        try await partners.charge(job.cents, order: job.order, key: attempt.key)
    }
    try cluster.run(Ship.self, attempts: 10) { job, attempt in
        try await partners.ship(order: job.order, key: attempt.key)
    }
    try cluster.run(Refund.self) { job, _ in try await partners.refund(key: job.chargeKey) }
}
