import Conclave

/// Why a ``ProcessCluster`` or one of its calls has failed.
public struct ProcessClusterError: Error, Sendable, CustomStringConvertible {
    /// What has happened.
    public enum Reason: Hashable, Sendable {
        /// The program was not found, or the system refused a process, a port or a directory.
        case start
        /// A server has exited, although no fault had ended it, or has crashed while it stopped.
        case exited
        /// A link between two servers does not run through the harness, so faults would miss it.
        case bypassed
        /// A wait took longer than ``ProcessCluster/Options/patience``.
        case timedOut
        /// The call names a fault or a server that does not exist, or the run has ended. Or the run ended before
        /// any fault, although it called for random ones.
        case invalid
        /// The server did not get the request, or has refused it. It has had no effect.
        case notSent
        /// The server may have got the request, and has failed or did not answer in time. The outcome is unknown.
        case unanswered
        /// The test has thrown ``ProcessClusterError/cause``.
        case test
    }

    /// What has happened.
    public let reason: Reason
    /// The error that the test has thrown, if it is not one of the harness.
    public internal(set) var cause: (any Error)?
    /// The faults and the servers' output. Empty until the error leaves the run.
    public internal(set) var timeline = ""
    private let message: String

    init(_ reason: Reason, _ message: String) {
        self.reason = reason
        self.message = message
    }

    /// The timeline, and then what has happened.
    public var description: String { timeline.isEmpty ? message : "\n\(timeline)\n\(message)" }
}

extension ProcessClusterError: EffectEvidence {
    package var provesNoEffect: Bool { reason == .notSent }
}
