import ConclaveCluster

/// Starts and cancels jobs, and keeps their outcomes.
struct Customer: DurableBehavior, Equatable, Sendable {
    static let kind = "customer"
    /// Keeps the state far below its limit in a long run.
    private static let entryLimit = 500

    enum Order: Codable, Sendable {
        case charge(Int, currency: String?)
        case `import`(Import)
        /// Ignored while a report is open, because the outcome of a report does not name its job.
        case report(Int)
        case ping(Int)
    }

    /// Each reply is `turnCount`.
    enum Message: Codable, Sendable {
        case start([Order], throwsAfterwards: Bool, Reply<Int>)
        case cancelLast(Reply<Int>)
        /// Starts the job, and deletes the actor after this time.
        case visit(Import, for: Duration, Reply<Int>)
        /// Deletes the actor, and starts the job in the same turn.
        case leave(starting: Import?, Reply<Int>?)
        case ended(Int, JobOutcome<String>)
        case reported(JobOutcome<String>)
    }

    struct Entry: Codable, Equatable, Sendable {
        let number: Int
        let kind: String
        /// Nil if only an outcome is known, which no rule allows.
        let job: JobID?
        var needsNewBuild = false
        var isCancelled = false
        var outcomes: [JobOutcome<String>] = []
    }

    private struct Refusal: Error {}

    var turnCount = 0
    var entries: [Entry] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        turnCount += 1
        switch consume message {
        case .start(let orders, let throwsAfterwards, let reply):
            reply(turnCount)
            for order in orders where entries.count < Self.entryLimit { try start(order, &turn) }
            if throwsAfterwards { throw Refusal() }
        case .cancelLast(let reply):
            reply(turnCount)
            guard let last = entries.indices.last, !entries[last].isCancelled, let job = entries[last].job else {
                return
            }
            entries[last].isCancelled = true
            try turn.cancel(job)
        case .visit(let job, let time, let reply):
            reply(turnCount)
            try start(.import(job), &turn)
            try turn.startTimer("leave", after: time, send: .leave(starting: nil, nil))
        case .leave(let job, let reply):
            reply?(turnCount)
            if let job { try turn.start(job) }
            turn.delete()
        case .ended(let number, let outcome): add(outcome, at: entries.lastIndex { $0.number == number }, number)
        case .reported(let outcome): add(outcome, at: lastReport, 0)
        }
    }

    private var lastReport: Int? { entries.lastIndex { $0.kind == Report.kind.name } }

    private mutating func start(_ order: Order, _ turn: inout Turn<Self>) throws {
        switch order {
        case .charge(let number, let currency):
            let job = NewCharge(customer: turn.key, number: number, hasCurrency: currency != nil, currency: currency)
            let id = try turn.start(job)
            entries.append(Entry(number: number, kind: NewCharge.kind, job: id, needsNewBuild: job.hasCurrency))
        case .import(let job): entries.append(Entry(number: job.number, kind: Import.kind, job: try turn.start(job)))
        case .ping(let number):
            entries.append(Entry(number: number, kind: Ping.kind, job: try turn.start(Ping(number: number))))
        case .report(let number):
            if let lastReport, entries[lastReport].outcomes.isEmpty { return }
            let id = try turn.start(Report.kind, with: number)
            entries.append(Entry(number: number, kind: Report.kind.name, job: id))
        }
    }

    private mutating func add(_ outcome: JobOutcome<String>, at index: Int?, _ number: Int) {
        guard let index else { return entries.append(Entry(number: number, kind: "", job: nil, outcomes: [outcome])) }
        entries[index].outcomes.append(outcome)
    }
}
