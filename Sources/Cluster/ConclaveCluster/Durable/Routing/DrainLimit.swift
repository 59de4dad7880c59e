import Conclave

/// Decides how long a server that stops waits for the calls that it has accepted. A pure value; times are nanoseconds.
struct DrainLimit {
    /// For a stop without a time limit.
    private static let stallNanoseconds = ActorSystem.shutdownTime.nanoseconds

    private let lease: UInt64
    private let beganAt: UInt64
    /// The time limit of the shutdown, less a part for the rest of the stop.
    private let deadline: UInt64?
    private let waitsForMajority: Bool
    private var lastOutcomeAt: UInt64

    /// - Parameter shutdown: nil if only the cluster stops.
    init(_ shutdown: ActorSystem.ShutdownPlan?, lease: UInt64, at now: UInt64) {
        self.lease = lease
        beganAt = now
        lastOutcomeAt = now
        deadline = shutdown?.deadline.map { $0 - min(2 * lease, ($0 - min($0, now)) / 4) }
        waitsForMajority = shutdown?.isAfterMail == true
    }

    mutating func noteOutcome(at now: UInt64) { lastOutcomeAt = now }

    /// Why the server should wait no longer, or nil.
    func reasonToGiveUp(at now: UInt64, hasMajority: Bool, hasFailed: Bool) -> String? {
        if hasFailed { return "the server has failed" }
        if !waitsForMajority, !hasMajority, now >= beganAt + lease { return "the server reaches no majority" }
        if let deadline { return now >= deadline ? "the shutdown's time limit is near" : nil }
        return now >= lastOutcomeAt + Self.stallNanoseconds ? "no message has finished in 30 s" : nil
    }
}
