/// What the caller must do after a batch of inputs.
///
/// The disk writes of successive outputs must become durable in order. One ordered log holds both hard state and
/// entries (rule P9).
package struct RaftOutput: Hashable, Sendable {
    /// Make durable before `entriesToAppend`, or in one atomic write with them (rule P9).
    package var hardState: RaftHardState?

    /// Make durable before `entriesToAppend`. The stored chunks replace the previous snapshot and all entries on disk.
    /// A crash must leave either the old state or the new one (rule P29). Restore the state machine before you apply
    /// `committed`.
    package var snapshotToInstall: SnapshotMetadata?

    /// Make durable. The entries are consecutive, and replace everything on disk from the first one's index on.
    package var entriesToAppend: [LogEntry] = []

    /// Pass to `RaftCore.persisted(_:)` when the writes of this and all earlier outputs are durable. After a sync for
    /// several outputs, the last ticket is enough.
    package var ticket: PersistTicket?

    /// Send at once, in parallel with the disk write (dissertation §10.2.1).
    package var messages: [RaftMessage] = []

    /// Send when the writes of this *and all earlier outputs* are durable, even if this one writes nothing (rule P8).
    package var messagesAfterPersist: [RaftMessage] = []

    /// Read and send each chunk, outside the consensus actor. If that fails, call `RaftCore.snapshotUnreadable(_:)`.
    package var chunksToSend: [SnapshotChunkRequest] = []

    /// Store in order in a temporary file, and call `RaftCore.chunkStored(_:)`.
    package var chunksToStore: [ReceivedChunk] = []

    /// Apply in order, then call `RaftCore.applied(_:)`. These entries are durable on a quorum, but not necessarily on
    /// the local disk.
    package var committed: [LogEntry] = []

    /// Answer each read when the state machine has applied its index.
    package var readsReady: [ReadyRead] = []

    /// Fail these. The caller may retry on any server.
    package var readsFailed: [ReadID] = []

    package var events: [RaftEvent] = []

    package init() {}
}

/// A read that is linearizable once `index` is applied (dissertation §6.4).
package struct ReadyRead: Hashable, Sendable {
    package var id: ReadID
    /// At least the commit index when the read arrived.
    package var index: LogIndex
    /// The tick at which the read's lease ends. Check the clock *after* taking the output, and repeat the read if the
    /// lease has ended (rule P24). Nil if a quorum confirmed the read.
    package var validUntil: UInt64?

    package init(id: ReadID, index: LogIndex, validUntil: UInt64? = nil) {
        self.id = id
        self.index = index
        self.validUntil = validUntil
    }
}

/// Identifies the writes of an output.
///
/// The last entry's position is not enough: during the write, the entry may have been replaced and then written again
/// (rule P10). That cannot happen within one term, so tickets from earlier terms do not count. No entry is missed,
/// because a new term is written too, and its ticket covers the whole log.
package struct PersistTicket: Hashable, Sendable {
    let term: Term
    package let last: LogPosition
    let number: UInt64
}

/// The role of a server.
public enum RaftRole: Hashable, Sendable {
    /// Follows the leader of its term, if it knows one. Each server starts in this role.
    case follower
    /// Has lost its leader, and asks whether it could win an election (dissertation §9.6).
    case preCandidate
    /// Asks for votes in its term.
    case candidate
    /// Has won the election of its term.
    case leader
}

package enum RaftEvent: Hashable, Sendable {
    case roleChanged(RaftRole, term: Term)
    /// The server knows another leader, or none.
    case leaderChanged(NodeID?, term: Term)
    /// The configuration at `index` is now in force. Its entry may still be truncated.
    case configurationChanged(Configuration, index: LogIndex)
    /// The target did not take over in time, or is no longer a voter. This server continues to lead.
    case transferAborted(to: NodeID)
    /// One disk write has taken the maximum election timeout (rule P36). Reported once for each such write.
    case diskStalled
    /// According to the leader, this server lost acknowledged entries without noticing. It is in quarantine (rule P34).
    case lossFound(ClosedRange<LogIndex>)
    /// This server has recovered everything that it may have lost (rule P34).
    case quarantineOver
    /// Not all founders have said that their logs are empty (rule P28). Repeated at each election timeout.
    case foundersAwaited
    /// The snapshot could not be read for sending. The server takes a new one.
    case snapshotDamaged(index: LogIndex, reason: String)
    /// A problem that the core or its owner has found, for the operator's log.
    case warning(String)
    /// A guarantee is broken. For the operator's log.
    case error(String)
}

package enum ProposeOutcome: Hashable, Sendable {
    /// The command is in the leader's log. It is committed if and only if `RaftOutput.committed` has an entry with this
    /// index *and* term.
    case appended(index: LogIndex, term: Term)
    /// The command is not in the log and never will be.
    case notLeader(leader: NodeID?)
    /// The command is not in the log and never will be.
    case refused(ProposeRefusal)
}

/// Why a leader refuses a command. Retrying later is safe.
package enum ProposeRefusal: Error, Hashable, Sendable {
    /// Clients write faster than a quorum can store entries.
    case tooMuchUncommitted
    /// Clients write faster than the state machine applies.
    case tooMuchUnapplied
    case transferring(to: NodeID)
}

package enum ChangeOutcome: Hashable, Sendable {
    /// The change is in force on the leader, and in its log at this position. For a joint change, a leader appends the
    /// final configuration later.
    case appended(index: LogIndex, term: Term)
    case notLeader(leader: NodeID?)
    case refused(ChangeRefusal)
}

package enum ChangeRefusal: Error, Hashable, Sendable {
    /// The leader has not yet committed an entry of its own term (rule P2).
    case termNotCommitted
    case changeInProgress
    case transferring(to: NodeID)
    /// As a voter, the learner would delay commits until it has caught up.
    case notCaughtUp(NodeID)
    /// The learner has caught up, but the configuration does not record its data directory yet (rule P43).
    case notRecorded(NodeID)
    case invalid(ConfigurationError)
}

package enum TransferOutcome: Hashable, Sendable {
    case started
    case notLeader(leader: NodeID?)
    case notVoter
    /// The leader has not heard from the target within a minimum election timeout.
    case unreachable
    case transferring(to: NodeID)
}
