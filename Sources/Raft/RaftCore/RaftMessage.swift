/// The index and term of a log entry. Logs that share a position agree up to there (log matching, Raft §5.3).
///
/// Ordered by term, then by index. A greater last position means a more up-to-date log (Raft §5.4.1).
package struct LogPosition: Hashable, Comparable, Sendable {
    /// Zero before the first entry.
    package var index: LogIndex
    /// Zero before the first entry.
    package var term: Term

    package init(index: LogIndex, term: Term) {
        self.index = index
        self.term = term
    }

    /// The position before the first entry.
    package static let start = LogPosition(index: .zero, term: .zero)

    package static func < (a: Self, b: Self) -> Bool { (a.term, a.index) < (b.term, b.index) }
}

/// A message between two servers. It is safe to lose, repeat, delay or reorder messages.
package struct RaftMessage: Hashable, Sendable {
    package var from: NodeID
    package var to: NodeID
    /// The sender's current term. etcd sends the next term in pre-vote requests and needs special cases for it.
    package var term: Term
    package var kind: Kind
    /// The incarnation of the sender's data directory. The receiving server sets it from the frame.
    package var sender: UInt64?
    /// The data directory for which the message is meant (rule P43). Nil if the sender leaves that to its transport.
    package var receiver: Listing?

    package init(from: NodeID, to: NodeID, term: Term, kind: Kind) {
        self.from = from
        self.to = to
        self.term = term
        self.kind = kind
    }

    package enum Kind: Hashable, Sendable {
        /// Polls for a vote in the next term without changing the receiver's term or vote (dissertation §9.6).
        case preVoteRequest(last: LogPosition)
        /// `campaignTerm` is the term of the request. Responses to an earlier campaign do not count.
        case preVoteResponse(granted: Bool, campaignTerm: Term)
        /// RequestVote (Raft §5.2). With `isTransfer`, the leader told the sender to campaign. The receiver must then
        /// not refuse because that leader is alive (dissertation §3.10).
        case voteRequest(last: LogPosition, isTransfer: Bool)
        case voteResponse(granted: Bool)
        /// Entries, or nothing in a heartbeat (Raft §5.3).
        case appendEntries(AppendEntries)
        /// The sender's durable log agrees with the leader's up to `match`.
        case appendAccepted(match: LogIndex, readRound: ReadRound, session: ReplicationSession)
        /// The sender's log does not have the previous position. `hint` is the last position at which the two logs may
        /// agree (dissertation §10.2.2; etcd `findConflictByTerm`).
        case appendRejected(
            previousIndex: LogIndex,
            hint: LogPosition,
            readRound: ReadRound,
            session: ReplicationSession
        )
        /// The sender's disk lost its entries from here on, including acknowledged ones (rule P34).
        case entriesLost(from: LogIndex, session: ReplicationSession)
        /// Sent by a leader that suspects a silent loss. Carries the position that the receiver acknowledged in this
        /// term; the position's term is zero if unknown. `bound` is the last position that the receiver may have helped
        /// commit.
        case acknowledged(LogPosition, bound: LogPosition, session: ReplicationSession)
        case installSnapshot(SnapshotChunk)
        /// The sender stored or refused the chunk at `offset` of the snapshot up to `last`, and expects `nextOffset`.
        case snapshotStored(last: LogPosition, offset: UInt64, nextOffset: UInt64, session: ReplicationSession)
        /// The receiver must campaign at once, because the leader hands over (dissertation §3.10).
        case timeoutNow
        /// An answer to a leader of an earlier term. It only carries the sender's term (rule P17).
        ///
        /// An `appendRejected` would be unsafe here, because it echoes the read round. The old leader might lead again
        /// in the new term, and treat the round as confirmed in that term. The read would be stale (rule P22).
        case termPassed
        case readIndexRequest(ReadTicket)
        /// The follower may read after it has applied `index`. Nil if the sender cannot serve the read.
        case readIndexResponse(ReadTicket, index: LogIndex?)
    }
}

/// The arguments of AppendEntries (Raft, figure 2). The message has the leader's id and term.
package struct AppendEntries: Hashable, Sendable {
    /// The position before the first entry.
    package var previous: LogPosition
    /// Consecutive entries that follow `previous`. Empty in a heartbeat.
    package var entries: [LogEntry]
    /// The leader's commit index. The follower commits at most up to the last entry of this message (rule P6).
    package var leaderCommit: LogIndex
    /// The latest round of read confirmation. An answer confirms it and all earlier rounds.
    package var readRound: ReadRound
    /// Echoed in the response (rule P12).
    package var session: ReplicationSession
    /// The message has no entries, and needs none that are in flight. Only the sender uses this; it is not sent.
    package var mayOvertake = false

    package init(
        previous: LogPosition,
        entries: [LogEntry],
        leaderCommit: LogIndex,
        readRound: ReadRound,
        session: ReplicationSession
    ) {
        self.previous = previous
        self.entries = entries
        self.leaderCommit = leaderCommit
        self.readRound = readRound
        self.session = session
    }

    /// The last index up to which this message proves that the logs agree.
    package var lastIndex: LogIndex { previous.index + entries.count }
}
