/// The halves of a joint configuration in which a server has a vote. A simple one has only `voters`.
package struct VotingHalves: OptionSet, Sendable {
    package let rawValue: UInt8
    package static let voters = VotingHalves(rawValue: 1)
    package static let outgoing = VotingHalves(rawValue: 2)

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    init(of id: NodeID, in configuration: Configuration) {
        self = []
        if configuration.voters.contains(id) { insert(.voters) }
        if configuration.outgoing.contains(id) { insert(.outgoing) }
    }
}

/// What a leader knows about its replication to one peer. Modelled on `tracker.Progress` of etcd-io/raft.
struct Progress: Sendable {
    enum State: Sendable {
        /// The leader looks for the last common entry, one message at a time.
        case probe
        /// The logs agree up to `match`. The leader sends entries without waiting for answers.
        case replicate
        /// The log no longer has the entries that the peer needs. The leader sends a snapshot instead.
        case snapshot(SnapshotTransfer)
    }

    let id: NodeID
    /// New when the peer becomes a member, rejects a message, disconnects or loses entries. Answers from an earlier
    /// session do not count (rule P12): the peer may have restarted and lost entries since (rule P34).
    var session: ReplicationSession
    /// Empty for a learner, and for a server that is being removed.
    private(set) var votes: VotingHalves
    /// The data directory that messages go to. A server that is being removed keeps its last one.
    private(set) var expectedDirectory = Listing.unrecorded
    /// The data directory that has answered, which all other fields describe. Nil until that is known.
    private(set) var incarnation: UInt64?
    private(set) var hasAccepted = false
    /// The current round of catching up: what was committed when it began (dissertation §4.2.1).
    private var round: (goal: LogIndex, beganAt: UInt64)
    /// The peer has all entries that were committed at this tick.
    private var caughtUpAsOf: UInt64?
    private(set) var state = State.probe
    /// The peer's durable log agrees with ours up to here. Decreases only if the peer may have lost entries (rule P34).
    private(set) var match = LogIndex.zero
    /// The highest index that the peer has acknowledged and not reported as lost. Invariant: at least `match`.
    private(set) var acknowledged = LogIndex.zero
    /// The term of the entry at `acknowledged`, saved when the leader's log is compacted. Otherwise zero.
    var acknowledgedTerm = Term.zero
    /// The first entry to send next. Invariant: `next > acknowledged`.
    private(set) var next: LogIndex
    /// In `probe`: a message was sent, so only heartbeats follow until the answer. Invariant: false in other states.
    private(set) var probeSent = false
    /// In `replicate`: the unacknowledged messages. Invariant: empty in other states.
    private(set) var inflight: InflightWindow
    /// The peer was sent a snapshot and has not acknowledged all committed entries since.
    var isCatchingUp = false
    /// The bytes of its latest snapshot that the peer is known to have stored.
    private(set) var snapshotBytes: UInt64 = 0
    /// An AppendEntries is due even without entries, as a heartbeat or for a read round.
    var messageDue = true
    /// The peer's clients are waiting for entries up to here, so it is notified as soon as they commit.
    var commitAwaited = LogIndex.zero
    var commitSent = LogIndex.zero
    /// The tick of the peer's last message, or when it became a peer.
    var heardAt: UInt64
    var confirmedRound = ReadRound.zero

    init(
        id: NodeID,
        session: ReplicationSession,
        votes: VotingHalves = [],
        next: LogIndex,
        heardAt: UInt64,
        limits: RaftLimits
    ) {
        self.id = id
        self.session = session
        self.votes = votes
        // A new leader's commit index may be too low.
        round = (next - 1, heardAt)
        self.next = next
        self.heardAt = heardAt
        inflight = InflightWindow(messages: limits.inflightMessages, bytes: limits.inflightBytes)
    }

    var acceptsEntries: Bool {
        switch state {
        case .probe: !probeSent
        case .replicate: !inflight.isFull
        case .snapshot: false
        }
    }

    var isReplicating: Bool { if case .replicate = state { true } else { false } }

    /// The log should keep the entries after this index, or the peer will need another snapshot. Nil unless the peer is
    /// receiving a snapshot or catching up after one.
    var keepsLogBehind: LogIndex? { transfer?.snapshot.last.index ?? (isCatchingUp ? acknowledged : nil) }

    /// Setting it only updates a transfer in progress.
    var transfer: SnapshotTransfer? {
        get { if case .snapshot(let transfer) = state { transfer } else { nil } }
        set {
            guard case .snapshot = state, let newValue else { return }
            state = .snapshot(newValue)
            snapshotBytes = newValue.stored
        }
    }

    mutating func sent(upTo last: LogIndex, bytes: Int) {
        switch state {
        case .probe:
            probeSent = true
        case .replicate:
            next = last.next
            inflight.add(last: last, bytes: bytes)
        case .snapshot:
            preconditionFailure("\(id) was sent entries during a snapshot")
        }
    }

    /// The logs agree up to `index`. Returns whether `match` grew. Late answers change nothing (rule P11).
    mutating func accepted(_ index: LogIndex) -> Bool {
        hasAccepted = true
        let grew = index > match
        if grew {
            match = index
            if match > acknowledged {
                acknowledged = match
                acknowledgedTerm = .zero
            }
        }
        switch state {
        case .probe:
            // An accepted probe proves that the logs agree, even if `match` did not grow.
            if index >= match { becomeReplicate() }
        case .replicate:
            next = max(next, acknowledged.next)
            inflight.release(upTo: match)
        case .snapshot(let transfer):
            // The peer has installed the snapshot, or has caught up through entries that were already in flight.
            if match >= transfer.snapshot.last.index { becomeReplicate() }
        }
        return grew
    }

    /// The peer has no entry at `previousIndex`, and may agree with us up to `hint`. Returns false for a late or
    /// repeated rejection, which changes nothing (rule P11; etcd `MaybeDecrTo`).
    mutating func rejected(previousIndex: LogIndex, hint: LogIndex) -> Bool {
        // A rejection of an acknowledged entry may show a loss. The caller passes it to `suspectLoss` (rule P34).
        guard previousIndex > acknowledged else { return false }
        switch state {
        case .snapshot: return false
        case .probe where previousIndex != next - 1: return false
        case .probe, .replicate: break
        }
        becomeProbe()
        next = max(min(previousIndex, hint.next), acknowledged.next)
        return true
    }

    /// Stops counting the peer's acknowledgements until it answers in a new session, because it may have lost entries.
    mutating func suspectLoss() {
        match = .zero
        becomeProbe()
    }

    /// The peer has lost its entries from `index` on, including acknowledged ones (rule P34). It must acknowledge
    /// earlier ones again: a disk that lost its last writes may hold older versions of them.
    mutating func lost(from index: LogIndex) {
        match = .zero
        caughtUpAsOf = nil
        acknowledged = .zero
        acknowledgedTerm = .zero
        becomeProbe()
        next = index
    }

    /// Messages in flight are lost. Until the peer answers, it is sent only heartbeats.
    mutating func disconnected(now: UInt64) {
        switch state {
        case .probe, .replicate:
            becomeProbe()
            probeSent = true
        case .snapshot:
            transfer?.pause(now: now)
        }
    }

    // Each change of state resets all counters. A stale counter could stop replication to the peer (rule P15).

    private mutating func becomeProbe() { become(.probe) }

    private mutating func becomeReplicate() { become(.replicate) }

    private mutating func become(_ newState: State) {
        state = newState
        next = acknowledged.next
        probeSent = false
        inflight.removeAll()
    }
}

// MARK: - Membership

extension Progress {
    mutating func follow(_ configuration: Configuration) {
        votes = VotingHalves(of: id, in: configuration)
        guard configuration.members.contains(id) else { return }
        expectedDirectory = configuration.listing(of: id)
        if let incarnation { answered(by: incarnation) }
    }

    /// The leader relies on a founder from its first answer on, also before the configuration records it (rule P28).
    mutating func answered(by incarnation: UInt64) {
        self.incarnation = incarnation
        if expectedDirectory == .founder { expectedDirectory = .recorded(incarnation: incarnation) }
    }

    /// Begins the next round of catching up, if the peer has finished the last one.
    mutating func advanceRound(committed: LogIndex, now: UInt64) {
        guard match >= round.goal else { return }
        caughtUpAsOf = round.beganAt
        round = (committed, now)
    }

    func isCaughtUp(within ticks: UInt64, now: UInt64) -> Bool { caughtUpAsOf.map { now - $0 <= ticks } ?? false }
}

// MARK: - Snapshots

extension Progress {
    mutating func needsSnapshot(_ snapshot: SnapshotMetadata, now: UInt64) {
        isCatchingUp = true
        snapshotBytes = 0
        become(.snapshot(SnapshotTransfer(snapshot, now: now)))
    }

    mutating func snapshotLost() { become(.probe) }
}
