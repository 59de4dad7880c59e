/// A role and its data. With an enum, commands took 50% longer, because Swift moves associated values to mutate them.
struct RoleState: Sendable {
    let role: RaftRole
    /// Invariant: of these three, only the one for `role` is set.
    private(set) var follower: FollowerState?
    private(set) var tally: VoteTally?
    private(set) var leader: LeaderState?
    /// A pre-candidate's votes in the current term, if its campaign has timed out. Slow voters may still complete them.
    private var lateVotes: VoteTally?

    init(_ follower: FollowerState) {
        role = .follower
        self.follower = follower
    }

    init(votes: VoteTally) {
        role = .candidate
        tally = votes
    }

    /// `previous` is a state of the same term.
    init(preVotes: VoteTally, after previous: RoleState) {
        role = .preCandidate
        tally = preVotes
        lateVotes = previous.role == .candidate ? previous.tally : previous.lateVotes
    }

    init(_ leader: LeaderState) {
        role = .leader
        self.leader = leader
    }

    /// Requires the follower role.
    var following: FollowerState {
        _read { yield follower! }
        _modify { yield &follower! }
    }

    /// Requires the leader role.
    var leading: LeaderState {
        _read { yield leader! }
        _modify { yield &leader! }
    }

    /// Requires a campaign in progress.
    mutating func count(_ voter: NodeID, granted: Bool) -> VoteTally.Verdict {
        tally!.record(voter, granted: granted)
        return tally!.verdict
    }

    /// Returns whether a campaign that has timed out is won after all.
    mutating func countLate(_ voter: NodeID, granted: Bool) -> Bool {
        lateVotes?.record(voter, granted: granted)
        return lateVotes?.verdict == .won
    }
}

struct FollowerState: Sendable {
    /// The leader of this term, once this server has heard from it.
    var leader: FollowedLeader?
    /// Set once this server learns of its removal. It then campaigns only rarely, until a leader contacts it.
    var knowsItWasRemoved = false
    var receipt: SnapshotReceipt?
    var goal = CatchUpGoal()

    mutating func recordLeaderContact(at now: UInt64) {
        leader?.heardAt = now
        leader?.isConnected = true
        knowsItWasRemoved = false
    }
}

struct FollowedLeader: Sendable {
    let id: NodeID
    /// When this server last heard from the leader, in ticks.
    var heardAt: UInt64
    /// False from when the connection closes until this server hears from the leader again.
    var isConnected = true
    var reads = ForwardedReads()
}

package struct LeaderState: Sendable {
    /// All other members and those that are about to leave, in ascending order of id.
    var peers: [Progress] = []
    /// Cached from the configuration, because it is needed for every acknowledgement.
    package var electorate: Electorate
    var lastSession = ReplicationSession.zero
    /// Payload bytes of the entries after the commit index.
    var uncommittedBytes: Int
    var transfer: LeadershipTransfer?
    /// The entry that tests the other servers' disks while this one's is stalled.
    var diskProbe: LogIndex?
    /// The index of this term's first entry, the no-op.
    package var termStart: LogIndex
    var reads = LeaderReads()
    /// All peers should soon learn that the entries up to here are committed. See `announceCommit`.
    var announcedIndex = LogIndex.zero
    /// The next output has the periodic heartbeats.
    var isHeartbeatDue = false
    /// Saves an allocation for each acknowledgement.
    private var scratch: [LogIndex] = []

    init(electorate: Electorate, uncommittedBytes: Int, termStart: LogIndex) {
        self.electorate = electorate
        self.uncommittedBytes = uncommittedBytes
        self.termStart = termStart
    }

    /// Whether this server and the peers for which `holds` is true are a quorum.
    func isQuorum(where holds: (Progress) -> Bool) -> Bool { electorate.isQuorum(peers, where: holds) }

    /// The highest index that a quorum has on disk, if this server has `ownMatch`.
    mutating func reachedIndex(ownMatch: LogIndex) -> LogIndex {
        electorate.reached(peers, ownMatch: ownMatch, scratch: &scratch)
    }
}
