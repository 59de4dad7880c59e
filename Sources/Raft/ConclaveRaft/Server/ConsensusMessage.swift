import Conclave
import ConclaveNet
package import ConclaveRaftLog
package import RaftCore

enum ConsensusMessage: RoutineMessage, Sendable {
    case peer(RaftMessage)
    case forwarded(ForwardedProposal, from: NodeID)
    case refused(RefusedProposal)
    /// A client of this server sends a command or a request for its session.
    case propose(ProposalPurpose, [UInt8], Completion, version: UInt32 = 0)
    case attempts([ClientAttempt])
    case versions(VersionMessage)
    case clock(ClockReading, from: NodeID)
    case diskFull(NodeID, takesDeletions: Bool)
    case read(Completion)
    case reportProgress(ProgressCompletion)
    case reportSilence(@Sendable (PeerSilence) -> Void)
    /// Writes are durable, up to the ticket if there is one.
    case persisted(PersistTicket?, writes: Int)
    /// The hard state of this term is durable, but earlier entries still wait for disk space.
    case hardStatePersisted(Term)
    case applied
    case announceCommit
    case snapshotTaken(SnapshotMetadata, after: LogGrowth)
    /// A chunk of a leader's snapshot is stored. After the last chunk, the message carries the complete snapshot.
    case chunkStored(ReceivedChunk, SealedSnapshot?)
    case chunkRefused(ReceivedChunk, lacksSpace: Bool)
    /// `damage` says why the current snapshot is unreadable. Nil if a newer one has replaced it.
    case snapshotUnreadable(SnapshotChunkRequest, damage: String?)
    /// A client request that another server forwards to this leader.
    case request(UInt64, RemoteRequest, from: NodeID)
    /// The leader's answer to a client request that this server forwarded.
    case answer(UInt64, RemoteAnswer)
    /// The connection to a peer was lost, or closed by this server because the peer has moved to another address.
    case linkDown(NodeID, hasMoved: Bool)
    /// A long transfer makes progress.
    case bytesArrived(from: NodeID)
    case bytesDelivered(to: NodeID)
    case membership(MembershipMessage)
    case health(HealthMessage)
    /// A connection's warning or error, for the server's owner.
    case report(RaftEvent)
    case timerFired
    case inspect(isTracing: Bool, @Sendable (ConsensusInspection) -> Void)
}

package struct ConsensusOptions: Sendable {
    package var tick = Duration.milliseconds(20)
    package var timing = RaftTiming()
    package var limits = RaftLimits()
    /// How long a client's command or query may take before it fails. See `PendingProposals.expire` for long ones.
    package var requestTimeout = Duration.seconds(5)
    /// Whether requests wait briefly for a leader, see `LeaderWait`. A `RaftClient` retries instead.
    package var waitsForLeader = false
    /// Maximum pending commands from local clients. Further commands are refused.
    package var pendingProposals = 65_536
    /// Maximum total size of pending commands, in bytes. A single command may exceed this limit.
    package var pendingBytes = 256 << 20
    /// Maximum local queries awaiting a read index. Further queries are refused.
    package var pendingReads = 65_536
    /// Maximum unanswered requests forwarded to the leader. Further requests are not forwarded.
    package var remoteRequests = 65_536
    /// Maximum uncommitted entries before a leader refuses commands. Reached when a quorum responds but cannot write.
    package var uncommittedEntries = 262_144
    /// Nil means no limit.
    package var memoryLimit: MemoryLimit?
    /// A leader refuses a change that would give the cluster more members.
    package var memberLimit = Int.max
    /// Whether a follower with a full disk forwards commands that add data. Only the leader's disk then refuses them.
    package var forwardsWithFullDisk = false
    package var callers = CommandCallers.timed
    package var snapshotPolicy = SnapshotPolicy()
    /// How much of the log to keep before a snapshot, in memory and on disk, for followers that are slightly behind.
    package var logTail = LogTail()

    package init() {
        limits.groupsEntries = true
        limits.bulkBytes = 16 << 10
        limits.needsRollCall = true
    }

    /// Allowed heartbeat intervals.
    package static let heartbeatRange: ClosedRange<Duration> = .milliseconds(5) ... .seconds(10)

    /// Allowed minimum election timeouts. With a shorter timeout, one late heartbeat could depose a leader.
    package static func electionTimeoutRange(heartbeat: Duration) -> ClosedRange<Duration> {
        heartbeat * 2...heartbeat * 100
    }

    package static func defaultElectionTimeout(heartbeat: Duration) -> Duration { heartbeat * 3 }

    /// Sets the heartbeat and the election timeout, and derives all other times.
    /// - Parameters:
    ///   - heartbeat: must be in `heartbeatRange`.
    ///   - electionTimeout: the minimum, in `electionTimeoutRange`. The maximum is twice as long.
    package mutating func setTimes(heartbeat: Duration, electionTimeout: Duration) {
        precondition(
            Self.heartbeatRange.contains(heartbeat),
            "a heartbeat takes at least 5 ms and at most 10 s, not \(heartbeat)"
        )
        let range = Self.electionTimeoutRange(heartbeat: heartbeat)
        precondition(
            range.contains(electionTimeout),
            "an election timeout is 2 to 100 heartbeats, \(range), not \(electionTimeout)"
        )
        tick = heartbeat / timing.heartbeatTicks
        let shortest = Int(electionTimeout.nanoseconds / tick.nanoseconds)
        timing.electionTicks = shortest..<2 * shortest
        timing.retryTicks = shortest / 3..<shortest
        timing.disconnectGraceTicks = 1..<2 * shortest / 5
    }

    /// How long a peer may be silent before it is disconnected. By then, a silent leader has been replaced.
    package var linkTimeout: Duration { tick * timing.electionTicks.upperBound }

    /// Enough for an election with one split vote, but at most half of a request's time.
    var leaderWaitTicks: UInt64 {
        guard waitsForLeader else { return 0 }
        return min(2 * UInt64(timing.electionTicks.upperBound), requestTimeout.nanoseconds / 2 / tick.nanoseconds)
    }

    /// How often deadlines are checked: at each heartbeat, or every 250 ms if the ticks are short enough for that.
    var deadlineCheckTicks: UInt64 { max(1, min(UInt64(timing.heartbeatTicks), 250_000_000 / tick.nanoseconds)) }

    /// 128 kB a second: a link of 4 Mbit/s that carries a command four times.
    var slowestBytesPerTick: Int { max(1, Int((128 << 10) * tick.nanoseconds / 1_000_000_000)) }

    /// Must match on all servers of a cluster that uses leases.
    package var leaseTiming: LeaseTiming {
        LeaseTiming(
            tickNanoseconds: tick.nanoseconds,
            heartbeatNanoseconds: tick.nanoseconds * UInt64(timing.heartbeatTicks),
            electionNanoseconds: tick.nanoseconds * UInt64(timing.electionTicks.lowerBound),
            driftPercent: UInt64(timing.leaseDriftPercent ?? 0)
        )
    }
}
