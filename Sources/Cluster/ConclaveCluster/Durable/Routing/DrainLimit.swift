import Conclave
import ConclaveClusterState

/// Decides how long a server that stops waits for the calls that it has accepted. A pure value.
struct DrainLimit {
    /// The longest stall of a stop without a time limit.
    private static let stallNanoseconds = Nanoseconds(ActorSystem.shutdownTime)

    private let lease: Nanoseconds
    private let beganAt: Nanoseconds
    /// The time limit of the shutdown, less a part for the rest of the stop.
    let deadline: Nanoseconds?
    private let waitsForMajority: Bool
    private var lastOutcomeAt: Nanoseconds

    /// - Parameter shutdown: nil if only the cluster stops.
    init(_ shutdown: ActorSystem.ShutdownPlan?, lease: Nanoseconds, at now: Nanoseconds) {
        self.lease = lease
        beganAt = now
        lastOutcomeAt = now
        let endsAt = shutdown?.deadline.map { Nanoseconds(count: $0) }
        deadline = endsAt.map { $0 - min(2 * lease, $0.since(now) / 4) }
        waitsForMajority = shutdown?.isAfterMail == true
    }

    mutating func recordOutcome(at now: Nanoseconds) { lastOutcomeAt = now }

    /// Why the server should wait no longer, or nil.
    func reasonToGiveUp(at now: Nanoseconds, hasMajority: Bool, hasFailed: Bool) -> String? {
        if hasFailed { return "the server has failed" }
        if !waitsForMajority, !hasMajority, now >= beganAt + lease { return "the server reaches no majority" }
        if let deadline { return now >= deadline ? "the shutdown's time limit is near" : nil }
        return now >= lastOutcomeAt + Self.stallNanoseconds ? "no message has finished in 30 s" : nil
    }
}
