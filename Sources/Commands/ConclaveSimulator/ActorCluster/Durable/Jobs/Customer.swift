import ConclaveCluster

/// A job of the durable workload.
struct Charge: DurableJob {
    static let kind = "charge"

    let customer: String
    /// Different in each call.
    let number: Int

    /// The service refuses it for good.
    var isRefused: Bool { number.isMultiple(of: 7) }

    func message(for outcome: JobOutcome<String>) -> Customer.Message { .charged(number, outcome) }
}

/// Starts and cancels charges, and keeps their outcomes.
struct Customer: DurableBehavior, Equatable, Sendable {
    static let kind = "customer"
    /// Keeps the state far below its limit in a long run.
    private static let entryLimit = 500

    enum Message: Codable, Sendable {
        /// Answers with `turnCount`.
        case start(Int, throwsAfterwards: Bool, Reply<Int>)
        case cancelLast(Reply<Int>)
        case charged(Int, JobOutcome<String>)
    }

    struct Entry: Codable, Equatable, Sendable {
        let number: Int
        let job: JobID
        var isCancelled = false
        var outcomes: [JobOutcome<String>] = []
    }

    private struct Refusal: Error {}

    var turnCount = 0
    var entries: [Entry] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        turnCount += 1
        switch consume message {
        case .start(let number, let throwsAfterwards, let reply):
            reply(turnCount)
            guard entries.count < Self.entryLimit else { return }
            entries.append(Entry(number: number, job: try turn.start(Charge(customer: turn.key, number: number))))
            if throwsAfterwards { throw Refusal() }
        case .cancelLast(let reply):
            reply(turnCount)
            guard let last = entries.indices.last, !entries[last].isCancelled else { return }
            entries[last].isCancelled = true
            try turn.cancel(entries[last].job)
        case .charged(let number, let outcome):
            guard let index = entries.lastIndex(where: { $0.number == number }) else { throw Refusal() }
            entries[index].outcomes.append(outcome)
        }
    }
}
