import ConclaveCluster

/// The helpers of the durable workload. They share a kind, because each kind makes a seed slower.
struct Service: DurableBehavior {
    static let kind = "service"
    /// The key that collects the runs of all sessions.
    static let journal = "journal"

    enum Message: Codable, Sendable {
        /// Sends a payment to a session. It stores no state, so the key forgets its request ids when they expire.
        /// `attempt` differs in each retry, as a time stamp would.
        case pay(Int, session: String, attempt: Duration, Reply<Done>)
        /// A run of `HandlerLog` is committed.
        case record(Int)
        case list(forgetting: [Int], Reply<[Int]>)
        case ping(Reply<Done>?)
    }

    var runs: [Int] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .pay(let id, let session, _, let reply):
            try turn.send(.stored(.payment(id)), to: Session.self, key: session)
            reply()
        case .record(let run): runs.append(run)
        case .list(let known, let reply):
            runs.removeAll(where: Set(known).contains)
            reply(runs)
        case .ping(let reply): reply?()
        }
    }
}
