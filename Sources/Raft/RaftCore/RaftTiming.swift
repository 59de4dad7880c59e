/// Durations in ticks. The caller owns the clock.
package struct RaftTiming: Hashable, Sendable {
    /// The time between a leader's heartbeats. At least 1.
    package var heartbeatTicks: Int
    /// A follower asks for pre-votes if it has not heard from a leader for a random time from this range (Raft §5.2).
    ///
    /// The lower bound is also how long a server that has heard from a leader refuses to elect another (dissertation
    /// §4.2.3), and how long a leader stays leader without a quorum (dissertation §6.2).
    package var electionTicks: Range<Int>
    /// A follower whose connection to the leader closed asks for pre-votes after a time from this range, lower ids
    /// first. The delay can be short, because voters that still hear the leader refuse.
    package var disconnectGraceTicks: Range<Int>
    /// The range of random delays before retrying the first `quickCampaigns` failed campaigns. Later retries use
    /// `electionTicks`. A candidate also waits as long as its pre-votes took.
    package var retryTicks: Range<Int>
    package var quickCampaigns: Int
    /// How far the clocks of two servers may drift apart, in percent, so that leaders can answer reads under a lease.
    /// Nil, the default, means no leases: a quorum confirms each read.
    ///
    /// If clocks drift further, reads may be stale (rule P24). All servers must have the same value. With leases, a
    /// server elects no leader for a minimum election timeout after it starts or hears from a leader, even if the
    /// connection closes.
    package var leaseDriftPercent: Int?

    /// Defaults for a local network, with a tick of 20 ms.
    package init(
        heartbeatTicks: Int = 5,
        electionTicks: Range<Int> = 15..<30,
        disconnectGraceTicks: Range<Int> = 1..<6,
        retryTicks: Range<Int> = 5..<15,
        quickCampaigns: Int = 3,
        leaseDriftPercent: Int? = nil
    ) {
        precondition(heartbeatTicks >= 1, "a heartbeat takes at least one tick")
        precondition(electionTicks.lowerBound > heartbeatTicks, "an election timeout must outlast a heartbeat")
        for range in [electionTicks, disconnectGraceTicks, retryTicks] {
            precondition(!range.isEmpty && range.lowerBound >= 1, "a timeout takes at least one tick, not \(range)")
        }
        self.heartbeatTicks = heartbeatTicks
        self.electionTicks = electionTicks
        self.disconnectGraceTicks = disconnectGraceTicks
        self.retryTicks = retryTicks
        self.quickCampaigns = quickCampaigns
        self.leaseDriftPercent = leaseDriftPercent
        precondition((0..<100).contains(leaseDriftPercent ?? 0), "a clock drifts by 0 to 99 percent")
    }
}

/// Each limit is at least 1.
package struct RaftLimits: Hashable, Sendable {
    package var entriesPerMessage: Int
    /// Payload bytes in one AppendEntries. A single entry may be larger.
    package var bytesPerMessage: Int
    /// Unacknowledged AppendEntries with entries, or chunks of a snapshot, per peer.
    package var inflightMessages: Int
    /// Maximum unacknowledged payload bytes per peer. One message may exceed this limit.
    package var inflightBytes: Int
    package var committedPerOutput: Int
    /// Maximum unapplied entries in the state machine. At the limit, entries wait and a leader refuses commands.
    package var unappliedEntries: Int
    /// Maximum payload bytes of unapplied entries. One entry may exceed this limit.
    package var unappliedBytes: Int
    /// Maximum pending reads per server. Further reads fail immediately.
    package var pendingReads: Int
    /// Payload bytes of a leader's uncommitted entries. More commands are refused. A single command may be larger.
    package var uncommittedBytes: Int
    /// Bytes in one chunk of a snapshot.
    package var snapshotChunkBytes: Int
    /// Memory for old entries that a peer needs after its snapshot: the lower bound plus the bytes of the snapshot that
    /// the peer has stored, up to the upper bound. If the peer falls further behind, it needs another snapshot.
    package var keptLogBytes: ClosedRange<Int>
    /// Whether a leader holds back new entries until the previous batch is locally durable or committed. Each disk
    /// write then takes one message per peer.
    package var groupsEntries = false
    /// Payload bytes from which entries can delay other messages on a thin link. Set it if the transport lets messages
    /// overtake, see `RaftMessage.mayOvertake`.
    package var bulkBytes: Int?
    /// Whether a change of the voters needs a `RollCall`.
    package var needsRollCall = false
    /// Whether a follower warns when it discards entries from before its start.
    package var reportsDiscardedEntries = false

    package init(
        entriesPerMessage: Int = 4096,
        bytesPerMessage: Int = 1 << 20,
        inflightMessages: Int = 64,
        inflightBytes: Int = 8 << 20,
        committedPerOutput: Int = 65_536,
        unappliedEntries: Int = 262_144,
        unappliedBytes: Int = 64 << 20,
        pendingReads: Int = 65_536,
        uncommittedBytes: Int = 64 << 20,
        snapshotChunkBytes: Int = 256 << 10,
        keptLogBytes: ClosedRange<Int> = (256 << 20)...(2 << 30)
    ) {
        self.entriesPerMessage = entriesPerMessage
        self.bytesPerMessage = bytesPerMessage
        self.inflightMessages = inflightMessages
        self.inflightBytes = inflightBytes
        self.committedPerOutput = committedPerOutput
        self.unappliedEntries = unappliedEntries
        self.unappliedBytes = unappliedBytes
        self.pendingReads = pendingReads
        self.uncommittedBytes = uncommittedBytes
        self.snapshotChunkBytes = snapshotChunkBytes
        self.keptLogBytes = keptLogBytes
        let bounds = [
            entriesPerMessage, bytesPerMessage, inflightMessages, inflightBytes, committedPerOutput, unappliedEntries,
            unappliedBytes, pendingReads,
            uncommittedBytes, snapshotChunkBytes, keptLogBytes.lowerBound,
        ]
        precondition(bounds.allSatisfy { $0 >= 1 }, "a bound below 1 would stop the server")
    }

    /// The most chunks of a snapshot that are in flight to one peer. A follower has space for all of them.
    var inflightChunks: Int {
        let bytes = min(inflightBytes, SnapshotReceipt.windowBytes)
        return max(1, min(bytes / snapshotChunkBytes, inflightMessages, SnapshotReceipt.chunkLimit))
    }
}
