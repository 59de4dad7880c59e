/// An entry of the replicated log.
package struct LogEntry: Hashable, Sendable {
    /// The raw value is the byte on disk and on the network.
    package enum Kind: UInt8, Sendable {
        /// Appended by each new leader, so that an entry of its own term is committed soon (Raft §8).
        case noop = 0
        /// A command for the state machine.
        case command = 1
        /// A change of membership. The payload is an encoded `Configuration`.
        case configuration = 2
    }

    /// The term of the leader that created the entry.
    package var term: Term
    /// The position in the log.
    package var index: LogIndex
    /// What the payload is.
    package var kind: Kind
    /// The bytes of the command or configuration. Empty in a no-op.
    package var payload: [UInt8]

    /// Creates an entry.
    package init(term: Term, index: LogIndex, kind: Kind, payload: [UInt8] = []) {
        self.term = term
        self.index = index
        self.kind = kind
        self.payload = payload
    }
}

/// The state besides the log that must be durable before a server answers (Raft, figure 2).
package struct RaftHardState: Hashable, Sendable {
    /// The latest term that this server has seen. Never decreases.
    package var term: Term
    /// The server that this one voted for in `term`.
    package var vote: NodeID?
    /// Where the log may have ended before a silent loss, according to the leader. Nil if none is known (rule P34).
    package var lost: LogPosition?

    /// Creates a hard state, by default that of a new server.
    package init(term: Term = .zero, vote: NodeID? = nil) {
        self.term = term
        self.vote = vote
    }
}
