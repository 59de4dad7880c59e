// Releases offer these types. The package uses `LogEntry` and `RaftHardState`, which may change.

/// An entry of the replicated log.
@available(*, deprecated, message: "No function takes or returns it. A state machine gets its commands in `apply`.")
public struct Entry: Hashable, Sendable {
    /// What the payload of an entry is.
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
@available(*, deprecated, message: "No function takes or returns it. Read the term from `RaftStatus`.")
public struct HardState: Hashable, Sendable {
    /// The latest term that this server has seen. Never decreases.
    public var term: Term
    /// The server that this one voted for in `term`.
    public var vote: NodeID?

    /// Creates a hard state, by default that of a new server.
    public init(term: Term = .zero, vote: NodeID? = nil) {
        self.term = term
        self.vote = vote
    }
}
