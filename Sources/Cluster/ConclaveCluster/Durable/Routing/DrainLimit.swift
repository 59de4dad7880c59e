import Conclave
import ConclaveClusterState

/// Decides how long a server that stops waits for what it has accepted. A pure value.
struct DrainLimit {
    /// The longest stall of a stop without a time limit.
    private static let stallNanoseconds = Nanoseconds(ActorSystem.shutdownTime)

    /// Nil without a time limit.
    var deadline: Nanoseconds?
    private let needsMajorityAt: Nanoseconds
    private(set) var progressAt: Nanoseconds

    /// - Parameter needsMajorityAt: from then on, the wait ends when the server has no majority.
    init(deadline: Nanoseconds?, needsMajorityAt: Nanoseconds, at now: Nanoseconds) {
        self.deadline = deadline
        self.needsMajorityAt = needsMajorityAt
        progressAt = now
    }

    /// The time limit of a shutdown, less `reserve` or a quarter for the rest of the stop.
    static func deadline(in shutdown: ActorSystem.ShutdownPlan?, reserve: Nanoseconds, at now: Nanoseconds)
        -> Nanoseconds?
    {
        shutdown?.deadline.map { Nanoseconds(count: $0) }.map { $0 - min(reserve, $0.since(now) / 4) }
    }

    mutating func recordProgress(at now: Nanoseconds) { progressAt = now }

    /// Why the server should wait no longer, or nil.
    func reasonToGiveUp(at now: Nanoseconds, hasMajority: Bool, hasFailed: Bool) -> String? {
        if hasFailed { return "the server has failed" }
        if !hasMajority, now >= needsMajorityAt { return "the server reaches no majority" }
        if let deadline { return now >= deadline ? "the shutdown's time limit is near" : nil }
        return now >= progressAt + Self.stallNanoseconds ? "no message has finished in 30 s" : nil
    }
}
