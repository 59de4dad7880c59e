// Log replication and commits (Raft §5.3 and §5.4.2; dissertation §10.2).

// MARK: - Leader: sending

extension RaftCore {
    mutating func sendHeartbeats() {
        timeoutAt = now + UInt64(timing.heartbeatTicks)
        renewLease()
        leading.isHeartbeatDue = true
        requestMessageToAll()
    }

    /// Sends an AppendEntries to each peer with the next output, even without entries.
    mutating func requestMessageToAll() {
        for place in peers.indices { leading.peers[place].messageDue = true }
        replicationDue = true
    }

    /// The last entry that may be written and sent now. See `RaftLimits.groupsEntries`.
    var releasedIndex: LogIndex {
        guard limits.groupsEntries, max(persistedIndex, commitIndex) < handedToDisk, hasCommittedInTerm else {
            return log.lastIndex
        }
        return handedToDisk
    }

    /// Sends each peer what it can receive now. Called once for each output, so that commands are sent together.
    mutating func replicate() {
        // Peers usually need the same entries, so the last batch is reused.
        var batch = EntryLog.Batch.none
        let last = releasedIndex
        for place in peers.indices {
            if needsSnapshot(leading.peers[place]) { beginSnapshot(toPeerAt: place) }
            sendDueChunks(toPeerAt: place)
            let isMessageDue = leading.peers[place].messageDue
            while leading.peers[place].next <= last && leading.peers[place].acceptsEntries {
                let first = leading.peers[place].next
                if batch.first != first {
                    let count = min(limits.entriesPerMessage, last - first + 1)
                    batch = log.batch(from: first, count: count, bytes: limits.bytesPerMessage)
                }
                // A probe may be rejected or sent again, so it carries no bulk.
                let isBare = !leading.peers[place].isReplicating && isBulk(batch.bytes)
                sendAppend(isBare ? [] : batch.entries, toPeerAt: place)
                leading.peers[place].sent(upTo: first + (batch.entries.count - 1), bytes: batch.bytes)
            }
            if leading.peers[place].messageDue { sendAppend([], toPeerAt: place) }
            if isMessageDue { overtakeEntries(toPeerAt: place) }
        }
        leading.isHeartbeatDue = false
    }

    private mutating func sendAppend(_ entries: [LogEntry], toPeerAt place: Int) {
        var append = AppendEntries(
            previous: previous(ofPeerAt: place),
            entries: entries,
            leaderCommit: commitIndex,
            readRound: leading.reads.startedRound,
            session: leading.peers[place].session
        )
        append.mayOvertake = entries.isEmpty && limits.bulkBytes != nil && leading.peers[place].inflight.count == 0
        leading.peers[place].messageDue = false
        leading.peers[place].commitSent = commitIndex
        send(.appendEntries(append), to: leading.peers[place].id)
    }

    /// The position before the next entry for this peer. During a snapshot transfer the log may lack that position, so
    /// heartbeats use `.start`, where all logs agree (rule P14).
    private func previous(ofPeerAt place: Int) -> LogPosition {
        if leading.peers[place].transfer != nil { return .start }
        let index = leading.peers[place].next - 1
        guard let term = log.term(at: index) else {
            preconditionFailure("\(id) leads \(term) without an entry at \(index), \(log.start)...\(log.last)")
        }
        return LogPosition(index: index, term: term)
    }
}

// MARK: - Leader: answers

extension RaftCore {
    /// Records that a peer answered, and returns its place. Nil if the answer is from an earlier session (rule P12).
    mutating func hear(_ peer: NodeID, in session: ReplicationSession) -> Int? {
        guard role == .leader, let place = place(of: peer), leading.peers[place].session == session else { return nil }
        if let sender = lastSender {
            if let earlier = leading.peers[place].incarnation, earlier != sender {
                // Another directory now runs at the address of an unrecorded learner.
                let progress = newProgress(of: peer)
                leading.peers[place] = progress
                return nil
            }
            leading.peers[place].answered(by: sender)
        }
        leading.peers[place].heardAt = now
        return place
    }

    /// From now on, answers to earlier messages do not count.
    mutating func beginSession(withPeerAt place: Int) {
        leading.lastSession = leading.lastSession.next
        leading.peers[place].session = leading.lastSession
    }

    mutating func appendAccepted(byPeerAt place: Int, match: LogIndex, round: ReadRound) {
        // A match beyond the last entry cannot refer to this log. It is the peer's commit index (rule P34).
        guard match <= log.lastIndex else {
            let text =
                "ACKNOWLEDGED WRITES ARE LOST. Server \(leading.peers[place].id.rawValue) has committed entries up to "
                + "\(match.rawValue), which this leader lacks. Copy that server's directory before it restarts"
            if lostCommitTerm < term { output.events.append(.error(text)) }
            lostCommitTerm = term
            return
        }
        let grew = leading.peers[place].accepted(match)
        leading.peers[place].advanceRound(committed: commitIndex, now: now)
        resendChunkIfOverdue(toPeerAt: place)
        if leading.peers[place].next <= log.lastIndex { replicationDue = true }
        confirm(round, byPeerAt: place)
        guard grew else {
            // A peer that is receiving a snapshot sends no rejections, so a loss would otherwise go unnoticed.
            if leading.peers[place].transfer != nil, match < leading.peers[place].acknowledged { remind(peerAt: place) }
            return
        }
        if match >= commitIndex { leading.peers[place].isCatchingUp = false }
        transferIfCaughtUp(place)
        if match > commitIndex { advanceCommit() }
    }

    mutating func appendRejected(byPeerAt place: Int, previousIndex: LogIndex, hint: LogPosition, round: ReadRound) {
        // Both servers skip their own entries of later terms, so that one probe for each differing term is enough (rule
        // P13). If the hint precedes the log's start, the peer needs a snapshot anyway.
        let agreed =
            hint.index < log.start.index
            ? hint.index : log.lastPosition(atOrBefore: hint.index, termAtMost: hint.term).index
        if leading.peers[place].rejected(previousIndex: previousIndex, hint: agreed) {
            beginSession(withPeerAt: place)
            leading.peers[place].messageDue = true
            replicationDue = true
        } else if previousIndex <= leading.peers[place].acknowledged {
            suspectLoss(byPeerAt: place)
        }
        // The peer rejected the entries, but it follows this leader.
        confirm(round, byPeerAt: place)
    }

    /// Commits what a quorum has on disk. This server counts only for its own durable entries (dissertation §10.2.1).
    mutating func advanceCommit() {
        let reached = leading.reachedIndex(ownMatch: persistedIndex)
        // Count replicas only for this term's entries. Earlier entries commit along with them (rule P1; Raft §5.4.2).
        guard reached > commitIndex, reached >= leading.termStart else { return }
        let isConfigurationNew = commitIndex < configurations.currentIndex || commitIndex < leading.termStart
        leading.uncommittedBytes -= log.payloadBytes(behind: commitIndex, upTo: reached)
        commitIndex = reached
        for place in peers.indices { tellCommitIfAwaited(place) }
        if isConfigurationNew && reached >= configurations.currentIndex { configurationCommitted() }
    }

    /// Notifies `peer` as soon as `index` commits, because its clients are waiting.
    package mutating func awaitCommit(of index: LogIndex, for peer: NodeID) {
        guard role == .leader, let place = place(of: peer) else { return }
        leading.peers[place].commitAwaited = max(leading.peers[place].commitAwaited, index)
        tellCommitIfAwaited(place)
    }

    /// Tells all peers of the current commit without waiting for a heartbeat.
    ///
    /// New entries carry the commit index anyway. So a peer gets a message of its own only if no entry has told it by
    /// the time that the whole log is committed.
    package mutating func announceCommit() {
        guard role == .leader else { return }
        leading.announcedIndex = commitIndex
        for place in peers.indices { tellCommitIfAwaited(place) }
    }

    private mutating func tellCommitIfAwaited(_ place: Int) {
        let announced = commitIndex == log.lastIndex ? leading.announcedIndex : .zero
        let awaited = max(leading.peers[place].commitAwaited, announced)
        guard leading.peers[place].commitSent < min(awaited, commitIndex) else { return }
        leading.peers[place].messageDue = true
        replicationDue = true
    }

    /// Whether an entry of this leader's term is committed. Before that, its commit index may be too low (rule P21).
    package var hasCommittedInTerm: Bool { role == .leader && commitIndex >= leading.termStart }
}

// MARK: - Follower

extension RaftCore {
    mutating func follow(_ sender: NodeID, _ append: AppendEntries) {
        // This server won this term, so a message from another leader is damaged or hostile.
        guard role != .leader else { return }
        recordLeaderContact(sender)
        guard isConsecutive(append) else { return }
        following.goal.leaderCommitted(append.leaderCommit, delay: UInt64(timing.electionTicks.upperBound), now: now)

        if append.previous.index < commitIndex {
            reportLostCommit(in: append, from: sender)
            // An old message. Each later leader has all committed entries, so the logs agree up to there.
            return accept(upTo: commitIndex, append, from: sender)
        }
        guard log.contains(append.previous) else { return reject(append, from: sender) }
        store(append)
        let proven = append.lastIndex
        // Entries after `proven` may be from another leader (rule P6).
        commitIndex = max(commitIndex, min(append.leaderCommit, proven))
        checkQuarantine()
        checkWasAdded()
        accept(upTo: proven, append, from: sender)
    }

    mutating func recordLeaderContact(_ sender: NodeID) {
        if role != .follower || leader != sender { becomeFollower(term: term, leader: sender) }
        // Record the leader as the vote. If the disk lost this term's vote, the server cannot vote again (rule P34).
        if hardState.vote == nil {
            hardState.vote = sender
            hardStateChanged = true
        }
        following.recordLeaderContact(at: now)
        campaigns = 0
        timeoutAt = now + random.ticks(in: timing.electionTicks)
        promise()
    }

    private func isConsecutive(_ append: AppendEntries) -> Bool {
        guard let first = append.entries.first, let last = append.entries.last else { return true }
        return first.index == append.previous.index.next && last.index == append.lastIndex
    }

    /// Appends new entries. Truncates the log only where a term differs, because the message may be old (rule P7).
    private mutating func store(_ append: AppendEntries) {
        var fresh = append.entries[...]
        while let entry = fresh.first, let present = log.term(at: entry.index) {
            if present != entry.term {
                reportDiscardedEntries(from: entry.index)
                cut(from: entry.index)
                break
            }
            fresh.removeFirst()
        }
        guard !fresh.isEmpty else { return }
        log.append(fresh)
        if configurations.append(fresh) { configurationChanged() }
    }

    /// Removes the entry at `index` and all later ones, none of which may be committed.
    package mutating func cut(from index: LogIndex) {
        precondition(index > commitIndex, "\(id) was told to drop committed \(index) of \(commitIndex) in \(term)")
        log.truncate(from: index)
        handedToDisk = min(handedToDisk, index - 1)
        persistedIndex = min(persistedIndex, index - 1)
        if configurations.truncate(from: index) { configurationChanged() }
    }

    /// Acknowledges durable entries at once, and others when they are durable (rule P8).
    private mutating func accept(upTo proven: LogIndex, _ append: AppendEntries, from sender: NodeID) {
        let session = append.session
        let durable = min(proven, persistedIndex)
        if persistedTerm == term {
            // Answer heartbeats and new read rounds at once: the leader is waiting, and neither depends on the disk.
            let urgent = append.entries.isEmpty || append.readRound > answeredRound
            if durable == proven || urgent {
                answeredRound = max(answeredRound, append.readRound)
                send(.appendAccepted(match: durable, readRound: append.readRound, session: session), to: sender)
            }
            if durable == proven { return }
        }
        // Answers to heartbeats would pile up behind the write. The next heartbeat after the write gets one.
        if append.entries.isEmpty, waitsForSlowDisk { return }
        let answer = RaftMessage.Kind.appendAccepted(match: proven, readRound: append.readRound, session: session)
        // The last acknowledgement in an output replaces earlier ones.
        if let last = output.messagesAfterPersist.last, last.to == sender, last.term == term,
            case .appendAccepted(let match, let round, session) = last.kind, match <= proven, round <= append.readRound
        {
            output.messagesAfterPersist[output.messagesAfterPersist.count - 1].kind = answer
        } else {
            sendAfterPersist(answer, to: sender)
        }
    }

    /// Rejects entries, with a hint that lets the leader skip whole terms that cannot match (rule P13).
    private mutating func reject(_ append: AppendEntries, from sender: NodeID) {
        reportLostCommit(in: append, from: sender)
        if isQuarantined && append.previous.index > log.lastIndex {
            return sendAfterPersist(.entriesLost(from: log.lastIndex.next, session: append.session), to: sender)
        }
        let hint = log.lastPosition(atOrBefore: append.previous.index, termAtMost: append.previous.term)
        send(
            .appendRejected(
                previousIndex: append.previous.index,
                hint: hint,
                readRound: append.readRound,
                session: append.session
            ),
            to: sender
        )
    }
}
