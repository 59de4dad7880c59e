internal import ConclaveSeededRandom

/// The Raft consensus of one server, as a pure value without clock, disk or network. The same seed and inputs give the
/// same outputs. Pass any number of inputs before you call `takeOutput()`, so that they are written and sent together.
///
/// *Raft* is the extended version of "In Search of an Understandable Consensus Algorithm" by Ongaro and Ousterhout, and
/// *dissertation* is Ongaro's "Consensus: Bridging Theory and Practice".
package struct RaftCore: Sendable {
    package let id: NodeID
    package let timing: RaftTiming
    let limits: RaftLimits
    var random: SplitMix64
    package internal(set) var now: UInt64 = 0

    // Raft, figure 2.

    /// Invariant: the term never decreases.
    package internal(set) var hardState: RaftHardState
    var log: EntryLog
    /// Invariant: the configurations in `log`, after the one in force where it starts.
    package var configurations: ConfigurationHistory
    /// The latest snapshot, which covers all entries that `log` no longer has.
    package internal(set) var snapshot: SnapshotMetadata?
    /// The last index known to be committed. Never decreases. After a restart it starts at the snapshot.
    package var commitIndex = LogIndex.zero

    // Transfers of snapshots.

    var kept = KeptLog()
    var receiptCount: UInt64 = 0

    // The state of the disk.

    /// The durable log agrees with `log` up to here. Invariant: at most `lastIndex`.
    package var persistedIndex: LogIndex
    /// The last term known to be durable. Invariant: at most `term`.
    package var persistedTerm: Term
    var lastTicket: UInt64 = 0
    /// The oldest pending write, and the tick at which the disk started it.
    var openWrite: (ticket: UInt64, since: UInt64)?
    /// The last write with a term or a vote.
    var hardStateTicket: UInt64 = 0
    /// How long the last finished write took.
    var lastWriteTicks: UInt64 = 0
    /// The last write whose delay was reported.
    var reportedStall: UInt64 = 0
    /// Set while this server may have lost entries that it acknowledged. Invariant: never nil while `hardState.lost` is
    /// set.
    var quarantine: Quarantine?
    /// The last entry that the disk had at the start. See `reportDiscardedEntries`.
    var restoredIndex: LogIndex
    /// The last term in which `reportLostCommit` has reported a loss.
    var lostCommitTerm = Term.zero

    /// This server has no data and must not found a cluster by itself (rule P28).
    package internal(set) var awaitsFounding: Bool

    // Data directories (rule P43).

    /// If this is a joiner's, the caller must store that before the writes of any output.
    package internal(set) var directory: DataDirectory
    /// False while a joiner's log ends before the entry that has added it.
    var wasAdded: Bool
    var newerPeers = NewerPeers()
    /// The `sender` of the message that `step` is handling.
    var lastSender: UInt64?
    /// The last leader that has taken this joiner for a founder.
    var mistakenLeader: (id: NodeID, term: Term)?

    // Role and elections.

    /// Only `enter` changes the role.
    var state = RoleState(FollowerState())
    /// The tick of the next timeout, at which a leader sends heartbeats and any other server campaigns.
    var timeoutAt: UInt64 = 0
    /// This server has promised to elect no other leader until this tick (rule P24). Always zero without leases.
    var promiseUntil: UInt64 = 0
    var campaigns = 0
    /// The tick at which this server last became a pre-candidate.
    var preVoteSince: UInt64 = 0
    /// The latest read round that this server answered. Reset when a message brings a new term.
    var answeredRound = ReadRound.zero
    var nextReadTicket: ReadTicket

    // The next output.

    var output = RaftOutput()
    var hardStateChanged = false
    var replicationDue = false
    /// The last entry in an output's `entriesToAppend`.
    var handedToDisk: LogIndex
    /// The last entry in an output's `committed`.
    var handedToApply = LogIndex.zero
    /// The last entry that the state machine has applied. Invariant: at most `handedToApply`.
    package internal(set) var appliedIndex = LogIndex.zero
    var unappliedBytes = 0

    /// Starts as a follower that knows no leader.
    ///
    /// - Parameters:
    ///   - configuration: the cluster's first configuration, or `unknown` on a server that waits to be added. Ignored
    ///     if there is a snapshot.
    ///   - restored: must pass `RestoredState.check()`.
    ///   - mayFound: whether the cluster is known to be new. Ignored if this server has data.
    ///   - seed: must differ between servers, which would otherwise campaign together, and between restarts, so that
    ///     late answers from before do not match new read requests.
    package init(
        id: NodeID,
        directory: DataDirectory = DataDirectory(incarnation: 0, isJoiner: false),
        configuration: Configuration,
        timing: RaftTiming = RaftTiming(),
        limits: RaftLimits = RaftLimits(),
        restored: RestoredState = RestoredState(),
        mayFound: Bool = true,
        seed: UInt64
    ) {
        do { try restored.check() } catch { preconditionFailure("\(id) cannot start: \(error)") }
        self.id = id
        self.directory = directory
        wasAdded = !directory.isJoiner && !Self.mayBeUnmarkedJoiner(startingWith: configuration)
        self.timing = timing
        self.limits = limits
        random = SplitMix64(seed: seed)
        hardState = restored.hardState
        snapshot = restored.snapshot
        let start = restored.snapshot?.last ?? .start
        let entries = restored.entriesBehindSnapshot
        log = EntryLog(entries, behind: start)
        configurations = ConfigurationHistory(restored.snapshot?.configuration ?? configuration, at: start.index)
        configurations.append(entries)
        commitIndex = start.index
        handedToApply = start.index
        appliedIndex = start.index
        persistedIndex = log.lastIndex
        restoredIndex = log.lastIndex
        persistedTerm = hardState.term
        handedToDisk = log.lastIndex
        nextReadTicket = ReadTicket(random.next())
        timeoutAt = random.ticks(in: timing.electionTicks)
        awaitsFounding = !mayFound && hardState.term == .zero && log.lastIndex == .zero
        quarantine = hardState.lost.map(Quarantine.init)
        if let end = restored.lostEnd, end.index > log.lastIndex {
            let found = Quarantine(bound: end)
            quarantine = quarantine?.joined(with: found) ?? found
        }
        checkWasAdded()
        // Campaign at once, because no other server could lead.
        if isOnlyVoter { timeoutAt = now }
        // This server may have granted a lease before the restart.
        promise()
    }

    package init(
        id: NodeID,
        voters: [NodeID],
        timing: RaftTiming = RaftTiming(),
        limits: RaftLimits = RaftLimits(),
        restored: RestoredState = RestoredState(),
        seed: UInt64
    ) {
        self.init(
            id: id,
            configuration: Configuration(voters: voters),
            timing: timing,
            limits: limits,
            restored: restored,
            seed: seed
        )
    }
}

// MARK: - Inputs

extension RaftCore {
    package mutating func tick() {
        timePassed(ticks: 1)
        checkTimeouts()
    }

    /// Advances the clock. Call this before you pass messages that arrived meanwhile.
    package mutating func timePassed(ticks: UInt64) { now += ticks }

    /// Fires each expired timeout once, however long the process was paused.
    package mutating func checkTimeouts() {
        releaseKeptLog()
        if role == .leader {
            if !hearsQuorum { return stepDown() }
            if checkDisk() { return handOverStalledDisk() }
            if now >= timeoutAt { sendHeartbeats() }
            checkTransfer()
        } else {
            reportStalledDisk()
            expireForwardedReads()
            if now >= max(timeoutAt, promiseUntil) { electionTimeout() }
        }
    }

    /// The sender need not be in this server's configuration, which may be outdated (dissertation §4.1).
    package mutating func step(_ message: RaftMessage) {
        guard message.to == id, message.from != id, checkDirectories(of: message) else { return }
        lastSender = message.sender
        if awaitsFounding, !endsWaitForFounding(message) { return }
        guard admit(message) else { return }
        let from = message.from
        switch message.kind {
        case .preVoteRequest(let last): answerPreVote(from, candidateTerm: message.term, last: last)
        case .preVoteResponse(let granted, let campaignTerm):
            countPreVote(from, granted: granted, campaignTerm: campaignTerm)
        case .voteRequest(let last, let isTransfer): answerVote(from, last: last, isTransfer: isTransfer)
        case .voteResponse(let granted): countVote(from, granted: granted)
        case .appendEntries(let append): follow(from, append)
        case .appendAccepted(let match, let round, let session):
            guard let place = hear(from, in: session) else { return }
            appendAccepted(byPeerAt: place, match: match, round: round)
        case .appendRejected(let previous, let hint, let round, let session):
            guard let place = hear(from, in: session) else { return }
            appendRejected(byPeerAt: place, previousIndex: previous, hint: hint, round: round)
        case .entriesLost(let index, let session):
            guard let place = hear(from, in: session) else { return }
            entriesLost(byPeerAt: place, from: index)
        case .acknowledged(let position, let bound, let session):
            compare(acknowledged: position, bound: bound, in: session, with: from)
        case .installSnapshot(let chunk): receive(chunk, from: from)
        case .snapshotStored(let last, let offset, let nextOffset, let session):
            guard let place = hear(from, in: session) else { return }
            chunkAnswered(byPeerAt: place, last, offset: offset, nextOffset: nextOffset)
        case .timeoutNow: takeOver(from: from)
        case .termPassed: break
        case .readIndexRequest(let ticket): serveRead(of: from, ticket: ticket)
        case .readIndexResponse(let ticket, let index): readAnswered(ticket, index: index)
        }
    }

    package mutating func propose(_ payload: [UInt8]) -> ProposeOutcome {
        guard role == .leader else { return .notLeader(leader: leader) }
        if let transfer = leading.transfer { return .refused(.transferring(to: transfer.target)) }
        if isApplyingLate { return .refused(.tooMuchUnapplied) }
        let uncommittedBytes = leading.uncommittedBytes
        guard uncommittedBytes == 0 || uncommittedBytes + payload.count <= limits.uncommittedBytes else {
            return .refused(.tooMuchUncommitted)
        }
        return .appended(index: appendOwn(.command, payload), term: term)
    }

    /// The writes of the output with `ticket`, and of all earlier outputs, are durable.
    package mutating func persisted(_ ticket: PersistTicket) {
        let wasVoteDelayed = isVoteDelayed
        writeFinished(ticket.number)
        if wasVoteDelayed { delayedVoteWasSynced() }
        // A write from an earlier term, or of an entry that was replaced, proves nothing about this log (rule P10).
        guard ticket.term == term else { return }
        persistedTerm = term
        if log.contains(ticket.last) { persistedIndex = max(persistedIndex, ticket.last.index) }
        checkQuarantine()
        switch role {
        case .leader: advanceCommit()
        case .candidate, .preCandidate: countVote(id, granted: true)
        case .follower: break
        }
    }

    /// A connection to a peer opened. A server without a leader may have been cut off, so it campaigns soon.
    package mutating func peerConnected() {
        guard role != .leader, leader == nil else { return }
        campaigns = 0
        timeoutAt = min(timeoutAt, now + random.ticks(in: timing.retryTicks))
    }

    /// The connection to `peer` closed. If that is the leader, this server soon asks for pre-votes. A working leader is
    /// safe: voters grant a pre-vote only if they have lost the leader too.
    package mutating func peerDisconnected(_ peer: NodeID) {
        switch role {
        case .leader:
            guard let place = place(of: peer) else { return }
            beginSession(withPeerAt: place)
            leading.peers[place].disconnected(now: now)
        case .follower where leader == peer:
            following.leader?.isConnected = false
            // All followers notice the disconnect at once. Campaigning in order of id is faster than random delays, and
            // avoids split votes.
            let grace = timing.disconnectGraceTicks
            let turn = configuration.voters.count { $0 < id && $0 != peer }
            timeoutAt = min(timeoutAt, now + UInt64(grace.lowerBound + turn % grace.count))
            failReads()
        case .follower, .preCandidate, .candidate:
            break
        }
    }
}

// MARK: - Output

extension RaftCore {
    package var hasOutput: Bool {
        // Without optimization, each `||` would copy the whole core. Simulations in tests call this after every step.
        if replicationDue { return true }
        if hardStateChanged { return true }
        if handedToDisk < log.lastIndex, handedToDisk < releasedIndex { return true }
        if handedToApply < commitIndex, mayApply { return true }
        guard output.messages.isEmpty, output.messagesAfterPersist.isEmpty, output.events.isEmpty,
            output.readsReady.isEmpty, output.readsFailed.isEmpty,
            output.chunksToSend.isEmpty, output.chunksToStore.isEmpty, output.snapshotToInstall == nil
        else { return true }
        return readsWaitToStart
    }

    package mutating func takeOutput() -> RaftOutput {
        startReads()
        if replicationDue || handedToDisk < releasedIndex {
            replicationDue = false
            if role == .leader { replicate() }
        }
        var taken = exchange(&output, with: RaftOutput())
        if hardStateChanged {
            hardStateChanged = false
            taken.hardState = hardState
        }
        if handedToDisk < releasedIndex {
            taken.entriesToAppend = log.copy(handedToDisk.next...log.lastIndex)
            handedToDisk = log.lastIndex
        }
        if taken.hardState != nil || !taken.entriesToAppend.isEmpty || taken.snapshotToInstall != nil {
            precondition(handedToDisk == log.lastIndex, "a ticket would cover entries that are held back")
            taken.ticket = nextTicket()
            if taken.hardState != nil { hardStateTicket = lastTicket }
        }
        taken.committed = takeCommitted()
        return taken
    }
}

// MARK: - Observers

extension RaftCore {
    package var role: RaftRole { state.role }

    /// The leader of this term as far as this server knows. May be this server.
    package var leader: NodeID? { role == .leader ? id : state.follower?.leader?.id }

    /// Requires the leader role.
    package var leading: LeaderState {
        _read { yield state.leading }
        _modify { yield &state.leading }
    }

    /// Requires the follower role.
    var following: FollowerState {
        _read { yield state.following }
        _modify { yield &state.following }
    }

    package var term: Term { hardState.term }

    package var configuration: Configuration { configurations.current }

    package var configurationIndex: LogIndex { configurations.currentIndex }

    /// The last configuration known to be committed, and the next one if there is any.
    package var openConfigurations: [Configuration] { configurations.sinceCommitted(commitIndex) }

    /// Whether this server is known to have been removed from the cluster (rule P26).
    package var isRemoved: Bool {
        if knowsItWasRemoved { return true }
        guard wasAdded, !isBehindLeader, !configuration.voters.isEmpty, configurationIndex <= commitIndex else {
            return false
        }
        return !configuration.members.contains(id) || !configuration.listing(of: id).allows(directory.incarnation)
    }

    var isOnlyVoter: Bool { openConfigurations.allSatisfy { $0.voters == [id] && !$0.isJoint && isNamed(in: $0) } }

    /// Whether this server may have lost entries that it acknowledged (rule P34).
    package var isQuarantined: Bool { quarantine != nil }

    package var clock: UInt64 { now }

    /// Call `checkTimeouts` after this many ticks, at least 1. Any input may shorten the time.
    package var ticksUntilTimeout: UInt64 {
        let next =
            role == .leader
            ? min(timeoutAt, state.leader?.reads.nextRoundAt ?? .max)
            : min(max(timeoutAt, promiseUntil), state.follower?.leader?.reads.firstDeadline ?? .max)
        return next > now ? next - now : 1
    }

    package var startedReadRound: ReadRound { state.leader?.reads.startedRound ?? .zero }

    package var lastIndex: LogIndex { log.lastIndex }

    package var lastPosition: LogPosition { log.last }

    package var snapshotIndex: LogIndex { snapshot?.last.index ?? .zero }

    package var logStart: LogPosition { log.start }

    package func term(at index: LogIndex) -> Term? { log.term(at: index) }

    var knowsItWasRemoved: Bool { state.follower?.knowsItWasRemoved ?? false }

    /// Ascending by id. Empty unless this server leads.
    package var peerStatus: [PeerStatus] {
        peers.map { peer in
            PeerStatus(
                id: peer.id,
                match: peer.match,
                next: peer.next,
                session: peer.session,
                isReplicating: peer.isReplicating,
                snapshotOffset: peer.transfer?.stored,
                snapshotTicks: peer.transfer.map { Int(now - $0.startedAt) } ?? 0,
                inflightMessages: peer.inflight.count,
                inflightBytes: peer.inflight.bytes,
                silentTicks: Int(now - peer.heardAt)
            )
        }
    }
}

// MARK: - Shared by the other files

extension RaftCore {
    /// Sends in parallel with disk writes.
    mutating func send(_ kind: RaftMessage.Kind, to peer: NodeID) {
        output.messages.append(message(kind, to: peer))
    }

    /// Sends when everything decided so far is durable.
    mutating func sendAfterPersist(_ kind: RaftMessage.Kind, to peer: NodeID) {
        output.messagesAfterPersist.append(message(kind, to: peer))
    }

    mutating func broadcast(_ kind: RaftMessage.Kind, afterPersist: Bool) {
        for voter in configuration.members where voter != id && configuration.isVoter(voter) {
            if afterPersist { sendAfterPersist(kind, to: voter) } else { send(kind, to: voter) }
        }
    }

    @discardableResult
    mutating func appendOwn(_ kind: LogEntry.Kind, _ payload: [UInt8] = []) -> LogIndex {
        let index = log.lastIndex.next
        leading.uncommittedBytes += payload.count
        log.append(LogEntry(term: term, index: index, kind: kind, payload: payload))
        replicationDue = true
        return index
    }

    /// Empty unless this server leads.
    var peers: [Progress] { state.leader?.peers ?? [] }

    func place(of peer: NodeID) -> Int? { peers.firstIndex { $0.id == peer } }
}
