import Conclave
import ConclaveRaftLog
import RaftCore

// The fields of `Consensus`, by the part that changes them.
extension Consensus {
    /// The clock and the timer.
    struct Ticking {
        /// In nanoseconds of the actor's clock.
        var startedAt: UInt64 = 0
        /// The first message of a batch was received, so `now` is up to date.
        var isBatchOpen = false
        /// When the timer fires, in ticks. Nil if no timer is set.
        var timer: (timer: ActorTimer, dueAt: UInt64)?
        /// Whether the last message was the timer, which has published the status.
        var isStatusCurrent = false
        /// The log time when this server became leader, and its own clock at that time, in ticks.
        var leadership = (logTime: UInt64(0), since: UInt64(0))
    }

    /// See `Consensus+Space.swift`.
    struct Space {
        var hasAskedForSnapshot = false
        /// The next time to transfer leadership because of a full disk, in ticks.
        var handoverDueAt: UInt64 = 0
        var handoverCount = 0
        /// The followers that have reported a full disk, each with the tick at which its report expires.
        var fullDisks: [NodeID: (takesDeletions: Bool, until: UInt64)] = [:]
    }

    /// The snapshots on their way to and from peers.
    struct Transfers {
        /// Snapshots fully received in this batch. The one to install goes to the log writer; the rest are deleted.
        var received: [SealedSnapshot] = []
        /// The size of the last snapshot that this server began to receive.
        var incomingBytes = 0
        /// The positions of the snapshots that the sender has open for peers.
        var sent: Set<LogPosition> = []
        /// The next time to replace a damaged snapshot, in ticks.
        var replacementDueAt: UInt64 = 0
    }

    /// What only status reports and inspections need.
    struct Observed {
        var standing: MemberStanding?
        /// The number of terms in which this server knew a leader, and the latest such term.
        var leaders = (count: 0, term: Term.zero)
        /// The last leader that was known in `leaders.term`.
        var leader: NodeID?
        var trace: ConsensusTrace?
    }
}
