// Linearizable reads without a log entry (dissertation §6.4). The order matters (rule P23): record the commit index,
// confirm with a quorum that this server still leads, apply the entries up to that index, read.

enum Reader: Sendable {
    case local(ReadID)
    case remote(NodeID, ReadTicket)
}

/// The reads of a leader in one term. Reads that arrive during a round share the next one. Each round has a new
/// number, so that a late acknowledgement cannot confirm a later round (rule P22).
struct LeaderReads: Sendable {
    struct Round: Sendable {
        /// A quorum must confirm this number or a later one.
        let number: ReadRound
        /// The commit index and the tick when the round began.
        let index: LogIndex
        let beganAt: UInt64
        let readers: [Reader]
    }

    /// The next round begins when the last one ends, or after this many ticks. On a distant link, a read would
    /// otherwise wait for two round trips.
    private static var overlapTicks: UInt64 { 2 }
    /// Bounds the messages that a slow link must carry.
    private static var roundLimit: Int { 8 }

    /// The latest round. Every AppendEntries carries it, so a heartbeat makes up for a lost message.
    var startedRound = ReadRound.zero
    /// The rounds under way that have reads, oldest first.
    var confirming: [Round] = []
    /// The reads of the next round.
    var waiting: [Reader] = []

    /// With leases: the rounds that no quorum has confirmed yet, oldest first.
    var beginnings: [(round: ReadRound, at: UInt64)] = []
    /// With leases: the tick at which the last confirmed round began.
    var leaseSince: UInt64?
    /// Another server was told to campaign, so voters no longer keep their promises to this leader.
    var leaseIsForfeited = false

    var count: Int { confirming.reduce(waiting.count) { $0 + $1.readers.count } }

    /// The tick at which waiting reads stop waiting for the rounds under way.
    var nextRoundAt: UInt64? {
        guard !waiting.isEmpty, confirming.count < Self.roundLimit else { return nil }
        return confirming.last.map { $0.beganAt + Self.overlapTicks }
    }

    func isRoundDue(at now: UInt64) -> Bool { !waiting.isEmpty && (confirming.isEmpty || nextRoundAt ?? .max <= now) }

    mutating func beginConfirming(_ commitIndex: LogIndex, at now: UInt64) {
        confirming.append(Round(number: startedRound, index: commitIndex, beganAt: now, readers: waiting))
        waiting = []
    }
}

/// The reads that a follower asks its leader about.
struct ForwardedReads: Sendable {
    struct Question: Sendable {
        let ticket: ReadTicket
        let deadline: UInt64
        let ids: [ReadID]
    }

    /// Questions without an answer, oldest first, so that deadlines ascend.
    var asked: [Question] = []
    /// Reads not yet sent to the leader. The next output combines them into one question.
    var unasked: [ReadID] = []
    var firstDeadline: UInt64? { asked.first?.deadline }

    var count: Int { asked.reduce(unasked.count) { $0 + $1.ids.count } }

    /// Nil if the question has expired.
    mutating func take(_ ticket: ReadTicket) -> Question? {
        asked.firstIndex { $0.ticket == ticket }.map { asked.remove(at: $0) }
    }

    mutating func ask(_ ticket: ReadTicket, deadline: UInt64) {
        asked.append(Question(ticket: ticket, deadline: deadline, ids: unasked))
        unasked.removeAll()
    }
}

// MARK: - Asking

extension RaftCore {
    /// Starts a linearizable read. A later output has `id` in `readsReady` or `readsFailed`, exactly once.
    package mutating func read(_ id: ReadID) {
        switch role {
        case .leader where holdsLease:
            output.readsReady.append(ReadyRead(id: id, index: commitIndex, validUntil: leaseEnd))
        case .leader where leading.reads.count < limits.pendingReads:
            leading.reads.waiting.append(.local(id))
        case .follower where mayForwardRead:
            following.leader?.reads.unasked.append(id)
        case .leader, .follower, .preCandidate, .candidate:
            output.readsFailed.append(id)
        }
    }

    private var mayForwardRead: Bool {
        guard let leader = following.leader else { return false }
        return leader.isConnected && leader.reads.count < limits.pendingReads
    }

    var readsWaitToStart: Bool {
        switch role {
        case .leader: leading.reads.isRoundDue(at: now) && hasCommittedInTerm
        case .follower: following.leader?.reads.unasked.isEmpty == false
        case .preCandidate, .candidate: false
        }
    }

    /// Starts one round, or asks one question, for all waiting reads. Called once for each output.
    mutating func startReads() {
        guard readsWaitToStart else { return }
        if role == .leader { startRound() } else { askLeader() }
    }

    /// Requires a committed entry of this term. Until there is one, the commit index may be too low (rule P21).
    private mutating func startRound() {
        beginRound()
        leading.reads.beginConfirming(commitIndex, at: now)
        finishRoundIfConfirmed()
        requestMessageToAll()
    }

    mutating func beginRound() {
        let round = leading.reads.startedRound.next
        leading.reads.startedRound = round
        guard timing.leaseDriftPercent != nil else { return }
        if leading.isQuorum(where: { _ in false }) {
            leading.reads.leaseSince = now
        } else {
            leading.reads.beginnings.append((round, now))
        }
    }

    /// The question and its answer, the round under way or a new leader's first commit, the read's own round, and one
    /// to spare. A round trip may take up to a minimum election timeout.
    private static var forwardedReadRoundTrips: UInt64 { 4 }

    private mutating func askLeader() {
        let ticket = nextReadTicket
        nextReadTicket = ticket.next
        let deadline = now + Self.forwardedReadRoundTrips * UInt64(timing.electionTicks.lowerBound)
        following.leader?.reads.ask(ticket, deadline: deadline)
        if let leader { send(.readIndexRequest(ticket), to: leader) }
    }
}

// MARK: - Leader

extension RaftCore {
    mutating func serveRead(of peer: NodeID, ticket: ReadTicket) {
        // The peer was in this term after its read began. If the two are a quorum, no later leader was elected before.
        if hasCommittedInTerm, leading.isQuorum(where: { $0.id == peer }) {
            awaitCommit(of: commitIndex, for: peer)
            send(.readIndexResponse(ticket, index: commitIndex), to: peer)
        } else if role == .leader && leading.reads.count < limits.pendingReads {
            leading.reads.waiting.append(.remote(peer, ticket))
        } else {
            send(.readIndexResponse(ticket, index: nil), to: peer)
        }
    }

    mutating func confirm(_ round: ReadRound, byPeerAt place: Int) {
        guard round > leading.peers[place].confirmedRound, round <= leading.reads.startedRound else { return }
        leading.peers[place].confirmedRound = round
        if timing.leaseDriftPercent != nil { extendLease() }
        finishRoundIfConfirmed()
    }

    /// Called when a peer has confirmed a round, and when the quorum has changed.
    mutating func finishRoundIfConfirmed() {
        while let wanted = leading.reads.confirming.first?.number,
            leading.isQuorum(where: { $0.confirmedRound >= wanted })
        {
            finishOldestRound()
        }
    }

    private mutating func finishOldestRound() {
        let round = leading.reads.confirming.removeFirst()
        let index = round.index
        for reader in round.readers {
            switch reader {
            case .local(let id): output.readsReady.append(ReadyRead(id: id, index: index))
            case .remote(let peer, let ticket): send(.readIndexResponse(ticket, index: index), to: peer)
            }
        }
    }
}

// MARK: - Giving up

extension RaftCore {
    /// Fails all waiting reads. Called when this server stops leading or loses contact with its leader.
    mutating func failReads() {
        switch role {
        case .follower:
            guard let reads = following.leader?.reads else { return }
            for question in reads.asked { output.readsFailed.append(contentsOf: question.ids) }
            output.readsFailed.append(contentsOf: reads.unasked)
            following.leader?.reads = ForwardedReads()
        case .leader:
            for reader in leading.reads.confirming.flatMap(\.readers) + leading.reads.waiting {
                switch reader {
                case .local(let id): output.readsFailed.append(id)
                case .remote(let peer, let ticket): send(.readIndexResponse(ticket, index: nil), to: peer)
                }
            }
            leading.reads = LeaderReads()
        case .preCandidate, .candidate: break
        }
    }
}

// MARK: - Leases (rule P24)

extension RaftCore {
    /// The tick at which this leader's lease ends, if it has one. After a round began, a quorum promised to elect no
    /// other leader for a minimum election timeout. The lease starts when the round began, not when it was confirmed.
    /// The lease is shortened by the permitted drift, and by one tick at each end, because clocks are exact only to a
    /// tick.
    var leaseEnd: UInt64? {
        guard let drift = timing.leaseDriftPercent, let leader = state.leader,
            !leader.reads.leaseIsForfeited, leader.transfer == nil, let since = leader.reads.leaseSince
        else { return nil }
        let promised = timing.electionTicks.lowerBound * (100 - drift) / 100
        let end = since + UInt64(max(promised - 2, 0))
        return now < end ? end : nil
    }

    /// Whether this server leads and may answer reads without a quorum.
    package var holdsLease: Bool { leaseEnd != nil && hasCommittedInTerm }

    mutating func renewLease() {
        if timing.leaseDriftPercent != nil { beginRound() }
    }

    private mutating func extendLease() {
        while let oldest = leading.reads.beginnings.first,
            leading.isQuorum(where: { $0.confirmedRound >= oldest.round })
        {
            leading.reads.leaseSince = oldest.at
            leading.reads.beginnings.removeFirst()
        }
    }

    /// With leases, promises to elect no other leader for a minimum election timeout.
    mutating func promise() {
        if timing.leaseDriftPercent != nil { promiseUntil = now + UInt64(timing.electionTicks.lowerBound) }
    }
}

// MARK: - Follower

extension RaftCore {
    mutating func readAnswered(_ ticket: ReadTicket, index: LogIndex?) {
        guard role == .follower, let question = following.leader?.reads.take(ticket) else { return }
        if let index {
            output.readsReady.append(contentsOf: question.ids.map { ReadyRead(id: $0, index: index) })
        } else {
            output.readsFailed.append(contentsOf: question.ids)
        }
    }

    /// Fails reads whose question has had no answer in time.
    mutating func expireForwardedReads() {
        guard role == .follower else { return }
        while let oldest = following.leader?.reads.asked.first, oldest.deadline <= now {
            output.readsFailed.append(contentsOf: oldest.ids)
            following.leader?.reads.asked.removeFirst()
        }
    }
}
