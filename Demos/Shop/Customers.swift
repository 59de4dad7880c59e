// Work for an operator, which the demo adds with `--stay`: a message that is set aside, and a job that keeps failing.

import ConclaveCluster
import Foundation

struct Customer: DurableBehavior {
    static let kind = "customer"
    static let names = ["ann", "bob", "chloé"]

    enum Message: Codable {
        case register(Reply<Done>)
        case spend(amount: Decimal)
        case topUp(amount: Decimal)
        case sendNewsletter
        case greeted
        case registerAndGreet(Reply<Done>)
    }

    struct NoCredit: Error, CustomStringConvertible { let description: String }

    var since: Date?
    var credit = Decimal(0)
    var spent = Decimal(0)

    /// A second registration changes nothing.
    func receiveReadOnly(_ message: Message) -> Bool {
        guard since != nil else { return false }
        switch message {
        case .register(let reply), .registerAndGreet(let reply): reply()
        default: return false
        }
        return true
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .register(let reply):
            try register(&turn)
            reply()
        case .registerAndGreet(let reply):
            try register(&turn)
            try turn.start(Greeting(address: "\(turn.key)@example.test"))
            reply()
        case .spend(let amount):
            guard amount <= credit else { throw NoCredit(description: "\(turn.key) has no credit for \(amount)") }
            credit -= amount
            spent += amount
        case .topUp(let amount): credit += amount
        case .sendNewsletter, .greeted: break
        }
    }

    private mutating func register(_ turn: inout Turn<Self>) throws {
        since = turn.now
        // The timer waits until the send is set aside. So the send succeeds only if an operator retries it.
        try turn.send(.spend(amount: Decimal(1999) / 100), to: Self.self, key: turn.key)
        try turn.startTimer("top-up", after: .seconds(1), send: .topUp(amount: 50))
        try turn.startTimer("newsletter", every: .seconds(7 * 86_400), send: .sendNewsletter)
    }
}

struct Greeting: DurableJob {
    static let kind = "greeting"
    let address: String
    func message(for outcome: JobOutcome<Done>) -> Customer.Message { .greeted }
}

/// Exists so that the inspector has a singleton to show.
struct Manager: Behavior {
    func receive(_ message: consuming Done, _ context: borrowing Context<Done>) {}
}

func serveCustomers(on cluster: ActorCluster) throws {
    struct Bounce: Error, CustomStringConvertible { let description: String }
    _ = try (cluster.host(Customer.self), cluster.singleton("manager") { _ in Manager() })
    try cluster.run(Greeting.self) { job, _ in throw Bounce(description: "the mailbox of \(job.address) is full") }
}
