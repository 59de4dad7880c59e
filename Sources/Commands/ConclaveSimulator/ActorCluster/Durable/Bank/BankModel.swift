import ConclaveSimulation

/// The one history of each account, as far as replies have shown it. A pure value.
///
/// Replies name the order of the turns, so no search is needed. The calls on a key are linearizable if all replies
/// agree with one history, each call sees all that was seen before it began, and a payment sees itself last.
struct BankModel {
    /// The beginning of a call.
    struct Start {
        /// The length of the key's history.
        let known: Int
        let time: Duration
    }

    struct Payment {
        let payer: String
        let transfer: Account.Transfer
        /// The beginning of the first attempt.
        let start: Start
        /// Set for a plain `send`. One process's sends to a key keep their order.
        var sender: SimulatedProcess?
        /// The handler has thrown or the cluster has refused the call, and there is no other attempt.
        var isRefused = false
        /// After this time, no attempt may be started. Nil for a plain `send`.
        var deadline: Duration?
    }

    private struct History {
        var entries: [Account.Entry] = []
        /// The balance after each number of entries.
        var balances = [Account.openingBalance]
        var lastSend: [SimulatedProcess: Int] = [:]
        /// When the latest call began that is known to come before all further entries.
        var latestStart = Duration.zero
    }

    private struct Route: Hashable {
        let payer: String
        let receiver: String
    }

    /// The payments, indexed by id.
    private(set) var payments: [Payment] = []
    private(set) var tickCount = 0
    /// How early a timer may fire.
    var clockTolerance = Duration.zero
    private var histories: [String: History] = [:]
    private var seen: Set<Account.Entry> = []
    private var sent: [Route: [Int]] = [:]
    private var credited: [Route: [Int]] = [:]

    func length(of key: String) -> Int { histories[key]?.entries.count ?? 0 }

    mutating func add(_ payment: Payment) { payments.append(payment) }

    func hasTakenEffect(_ id: Int) -> Bool { seen.contains(.paid(id)) }

    mutating func recordAttempt(_ id: Int, deadline: Duration) {
        payments[id].deadline = max(deadline, payments[id].deadline ?? .zero)
    }

    mutating func refuse(_ id: Int) throws(Violation) {
        payments[id].isRefused = true
        if hasTakenEffect(id) { throw Violation(checker: "turns", finding: "payment \(id) failed, but counts") }
    }

    /// Takes a reply.
    ///
    /// - Parameters:
    ///   - account: the reply.
    ///   - key: its sender.
    ///   - start: of the call.
    ///   - payment: nil for a read.
    ///   - now: the time of its arrival.
    mutating func observe(_ account: Account, of key: String, start: Start, payment: Int?, at now: Duration)
        throws(Violation)
    {
        func violation(_ finding: String) -> Violation { Violation(checker: "linearizability", finding: finding) }
        let entries = account.entries.map(Account.Entry.init)
        let end = account.forgotten + account.entries.count
        guard end >= start.known + (payment == nil ? 0 : 1) else {
            let before = payment == nil ? end : end - 1
            throw violation("a call came after \(before) turns of \(key), although an earlier call saw \(start.known)")
        }
        if let payment, entries.last != .paid(payment) { throw violation("payment \(payment) got another's reply") }
        for (place, entry) in zip(account.forgotten..., entries) {
            if place == length(of: key) { try append(entry, to: key, at: now) }
            guard let first = histories[key]?.entries[place], first != entry else { continue }
            throw violation("turn \(place) of \(key) was \(first), and is now \(entry)")
        }
        let balance = histories[key, default: History()].balances[end]
        guard account.balance == balance, balance >= 0 else {
            throw Violation(checker: "sum", finding: "\(key) has \(account.balance), but its turns give \(balance)")
        }
        for case .paid(let id) in histories[key, default: History()].entries[end...] {
            try requireInTime(id, after: start.time)
        }
        recordCall(of: key, at: start.time)
    }

    private mutating func recordCall(of key: String, at time: Duration) {
        let latest = histories[key]?.latestStart ?? .zero
        histories[key, default: History()].latestStart = max(latest, time)
    }

    /// A payment that was started in time comes before each call that began after its deadline.
    private func requireInTime(_ id: Int, after callStart: Duration) throws(Violation) {
        guard let deadline = payments[id].deadline, callStart > deadline else { return }
        let finding = "payment \(id) took effect after a call that began \(callStart - deadline) after its deadline"
        throw Violation(checker: "late calls", finding: finding)
    }

    private mutating func append(_ entry: Account.Entry, to key: String, at now: Duration) throws(Violation) {
        guard entry == .ticked || seen.insert(entry).inserted else {
            throw Violation(checker: "exactly once", finding: "\(key) has the turn \(entry) twice")
        }
        var change = 0
        switch entry {
        case .paid(let id):
            let payment = payments[id]
            if payment.isRefused { try refuse(id) }
            try requireInTime(id, after: histories[key]?.latestStart ?? .zero)
            recordCall(of: key, at: payment.start.time)
            if let sender = payment.sender, histories[key, default: History()].lastSend[sender] ?? -1 > id {
                throw Violation(checker: "order", finding: "\(key) got send \(id) of \(sender) after a later one")
            }
            if let sender = payment.sender { histories[key, default: History()].lastSend[sender] = id }
            if payment.transfer.delayMilliseconds == nil { sent[route(of: id), default: []].append(id) }
            change = -payment.transfer.amount
        case .timerFired(let id):
            let due = payments[id].start.time + .milliseconds(payments[id].transfer.delayMilliseconds ?? 0)
            guard now >= due - clockTolerance else {
                throw Violation(checker: "timers", finding: "the timer of payment \(id) fired early")
            }
            sent[route(of: id), default: []].append(id)
        case .credited(let id):
            credited[route(of: id), default: []].append(id)
            change = payments[id].transfer.amount
        case .ticked:
            tickCount += 1
            if Account.tickInterval * tickCount > now { throw Violation(checker: "timers", finding: "too many ticks") }
        }
        histories[key, default: History()].entries.append(entry)
        let balance = histories[key]?.balances.last ?? 0
        histories[key]?.balances.append(balance + change)
    }

    private func route(of id: Int) -> Route {
        Route(payer: payments[id].payer, receiver: payments[id].transfer.receiver)
    }

    /// Throws if the receivers' histories differ from what the payers' histories have sent. Otherwise forgets both.
    /// - Parameter inOrder: false if an operator has put a message back at the end of its inbox.
    mutating func settleSends(inOrder: Bool) throws(Unsettled) {
        for route in Set(sent.keys).union(credited.keys).sorted(by: {
            ($0.payer, $0.receiver) < ($1.payer, $1.receiver)
        }) {
            let sent = sent[route] ?? []
            let credited = credited[route] ?? []
            try Unsettled.unless(
                inOrder ? sent == credited : sent.sorted() == credited.sorted(),
                "\(route.payer) has sent \(sent) to \(route.receiver), which got \(credited)"
            )
        }
        sent = [:]
        credited = [:]
    }
}
