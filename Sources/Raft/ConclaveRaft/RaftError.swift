/// Why a command or query has no response. The case says what a client may conclude, and so whether to try again.
package enum RaftError: Error, Hashable, Sendable {
    /// The request was not applied and never will be.
    case notDone(Refusal)
    /// The request may be applied, now or later. Retrying can apply it twice unless it belongs to a session.
    case unknown(Doubt)
    /// This attempt was not applied. The refusal says what is known about earlier attempts.
    case session(SessionRefusal)
    /// This attempt was not applied, because not every member is known to be able to apply the command.
    case notAdmitted(VersionGap)
}

extension RaftError {
    /// The raw value is the byte on the wire.
    package enum Refusal: UInt8, Hashable, Sendable, CaseIterable {
        /// No leader is known. It is safe to try again.
        case noLeader = 1
        /// Too many requests are waiting. Try again later.
        case overloaded = 2
        /// The command is too long for a log entry. Do not try again.
        case tooLarge = 3
        /// The disk of this server or of the leader is full. Commands that free space are still accepted.
        case diskFull = 4
        /// This server or the leader has reached its memory limit. Commands that free space are still accepted.
        case outOfMemory = 5
        /// This server's disk is full, and the leader's response to the forwarded query does not fit in a message.
        case answerTooLarge = 6
    }

    package enum Doubt: Hashable, Sendable {
        case timeout
        /// The server failed or stopped while the request was in progress (rule P39).
        case serverStopped
        /// The server received a snapshot instead of the log entries that would have shown the outcome.
        case snapshotReceived
    }
}

extension RaftError {
    package static var noLeader: RaftError { .notDone(.noLeader) }
    package static var overloaded: RaftError { .notDone(.overloaded) }
    package static var tooLarge: RaftError { .notDone(.tooLarge) }
    package static var diskFull: RaftError { .notDone(.diskFull) }
    package static var outOfMemory: RaftError { .notDone(.outOfMemory) }
    package static var timeout: RaftError { .unknown(.timeout) }
    package static var serverStopped: RaftError { .unknown(.serverStopped) }

    /// Whether this attempt was certainly not applied.
    package var isDefinitelyNotDone: Bool {
        if case .unknown = self { false } else { true }
    }
}
