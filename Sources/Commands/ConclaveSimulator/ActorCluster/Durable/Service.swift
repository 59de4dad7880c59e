import ConclaveCluster

/// The helpers of the durable workload. They share a kind, because each kind makes a seed slower.
struct Service: DurableBehavior {
    static let kind = "service"
    /// The key that collects the runs of all sessions.
    static let journal = "journal"

    enum Message: Codable, Sendable {
        /// Sends a payment to a session. It stores no state, so the key forgets its request ids when they expire.
        case pay(Int, session: String, Reply<Done>)
        /// A run of `HandlerLog` is committed.
        case record(Int)
        case list(forgetting: [Int], Reply<[Int]>)
        case ping(Reply<Done>?)
        /// Sends `mark` to a key.
        case relay(to: String, failsOnce: Bool, Reply<Done>)
        /// The padding outweighs the state, so that the turn does not fail on full disks.
        case mark(failsOnce: Bool, padding: String)
        /// Whether `mark` has arrived.
        case isMarked(Ending, Reply<Bool>)
    }

    enum Ending: Codable, CaseIterable { case reads, writes, throwsUnlessMarked }

    struct Unmarked: Error {}

    var runs: [Int] = []
    /// The key, once `mark` has arrived.
    var mark: String?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .pay(let id, let session, let reply):
            try turn.send(.stored(.payment(id)), to: Session.self, key: session)
            reply()
        case .record(let run): runs.append(run)
        case .list(let known, let reply):
            runs.removeAll(where: Set(known).contains)
            reply(runs)
        case .ping(let reply): reply?()
        case .relay(let key, let failsOnce, let reply):
            try turn.send(
                .mark(failsOnce: failsOnce, padding: String(repeating: " ", count: 64)),
                to: Self.self,
                key: key
            )
            reply()
        case .mark(let failsOnce, _):
            if failsOnce, RelayLoad.current?.isFirstTurn(of: turn.key) == true { throw Unmarked() }
            mark = turn.key
        case .isMarked(let ending, let reply):
            if ending == .throwsUnlessMarked, mark == nil { throw Unmarked() }
            reply(mark != nil)
            if ending != .reads { turn.delete() }
        }
    }
}
