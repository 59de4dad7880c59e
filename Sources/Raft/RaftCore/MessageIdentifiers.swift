// Separate types for the numbers in messages. etcd mixed them up and answered stale reads (rule P22).

/// The caller's number for a read. It is returned to the caller and never sent to another server.
package struct ReadID: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
    package let rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ value: UInt64) { self.init(rawValue: value) }
    package var description: String { "r\(rawValue)" }
}

/// A leader's round of read confirmation. Rounds ascend, and no number is used twice in a term.
package struct ReadRound: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ value: UInt64) { self.init(rawValue: value) }
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    /// The value before a leader's first round.
    package static let zero = ReadRound(0)
    package var next: ReadRound { ReadRound(rawValue + 1) }
    package var description: String { "round \(rawValue)" }
}

/// Identifies a follower's read request. Starts at random, so a reply from before a restart matches nothing.
package struct ReadTicket: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
    package let rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ value: UInt64) { self.init(rawValue: value) }
    package var next: ReadTicket { ReadTicket(rawValue &+ 1) }
    package var description: String { "ticket \(rawValue)" }
}

/// A leader's replication to one peer. A new session begins when the peer rejects a message, disconnects or loses
/// entries. Answers from an earlier session do not count (rule P12).
package struct ReplicationSession: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
    package let rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ value: UInt64) { self.init(rawValue: value) }
    /// The value before a leader's first session.
    package static let zero = ReplicationSession(0)
    package var next: ReplicationSession { ReplicationSession(rawValue + 1) }
    package var description: String { "session \(rawValue)" }
}
