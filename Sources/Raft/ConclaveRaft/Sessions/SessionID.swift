/// A unique session id: the index of the log entry that registered the session.
package struct SessionID: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The number, for the log and the wire format.
    package let rawValue: UInt64
    /// Creates the id from a number that `register` returned.
    package init(rawValue: UInt64) { self.rawValue = rawValue }
    /// Orders sessions from oldest to newest.
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    /// The number with the prefix `s`.
    package var description: String { "s\(rawValue)" }
}

/// Identifies a command of a session. All attempts of a command have the same label.
package struct SessionCommand: Hashable, Sendable {
    /// The session of the command.
    package var session: SessionID
    /// The number of the command in its session, starting at 1.
    package var sequence: UInt64
    /// The oldest command whose response the client has not received. Responses to earlier commands are deleted.
    package var firstUnanswered: UInt64

    /// Creates a label. `firstUnanswered` must be at most `sequence`.
    package init(session: SessionID, sequence: UInt64, firstUnanswered: UInt64) {
        self.session = session
        self.sequence = sequence
        self.firstUnanswered = firstUnanswered
    }
}

/// Why a session's command was not applied by this log entry.
package enum SessionRefusal: UInt8, Error, Hashable, Sendable {
    /// The session does not exist or has expired. The outcome of its unanswered commands is unknown.
    case unknownSession = 1
    /// The command was applied before, but its response is no longer stored: it was acknowledged or too large.
    case answerForgotten = 2
    /// The command was not applied because it is too far ahead of the oldest unanswered one.
    case windowExceeded = 3
}
