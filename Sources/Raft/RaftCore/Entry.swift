/// An entry of the replicated log.
public struct Entry: Hashable, Sendable {
    /// The raw value is the byte on disk and on the network.
    public enum Kind: UInt8, Sendable {
        /// Appended by each new leader, so that an entry of its own term is committed soon (Raft §8).
        case noop = 0
        /// A command for the state machine.
        case command = 1
        /// A change of membership. The payload is an encoded `Configuration`.
        case configuration = 2
    }

    /// The term of the leader that created the entry.
    public var term: Term
    /// The position in the log.
    public var index: LogIndex
    /// What the payload is.
    public var kind: Kind
    /// The bytes of the command or configuration. Empty in a no-op.
    public var payload: [UInt8]

    /// Creates an entry.
    public init(term: Term, index: LogIndex, kind: Kind, payload: [UInt8] = []) {
        self.term = term
        self.index = index
        self.kind = kind
        self.payload = payload
    }
}

/// The state besides the log that must be durable before a server answers (Raft, figure 2).
public struct HardState: Hashable, Sendable {
    /// The latest term that this server has seen. Never decreases.
    public var term: Term
    /// The server that this one voted for in `term`.
    public var vote: NodeID?
    /// Where the log may have ended before a silent loss, according to the leader. Nil if none is known (rule P34).
    package var lost: LogPosition?

    /// Creates a hard state, by default that of a new server.
    public init(term: Term = .zero, vote: NodeID? = nil) {
        self.term = term
        self.vote = vote
    }
}
