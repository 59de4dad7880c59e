// Terms, campaigns and votes (Raft §5.2 and §5.4.1; dissertation §4.2.3, §6.2 and §9.6).

// MARK: - Which terms are plausible

extension RaftCore {
    /// Enough for ten elections per second for thirteen years.
    private static let plausibleElections: UInt64 = 1 << 32

    /// The latest term that a peer can have reached. Do not pass a message with a later term to `step`. Such a message
    /// is damaged or hostile, and a server never returns to an earlier term. A server that waits to be added accepts
    /// any term.
    package var latestPlausibleTerm: Term {
        if configuration.voters.isEmpty { return .latest }
        return Term(min(term.rawValue, Term.latest.rawValue - Self.plausibleElections) + Self.plausibleElections)
    }
}

// MARK: - Admitting messages

extension RaftCore {
    /// Adopts a later term. Returns whether this server handles the message.
    mutating func admit(_ message: RaftMessage) -> Bool {
        if message.term > term {
            switch message.kind {
            case .preVoteRequest:
                // A pre-vote request is only a poll, so do not adopt its term (rule P16).
                return true
            case .voteRequest(_, isTransfer: false) where hearsLeader:
                // The leader is alive and would be deposed if this server adopted the term (rule P16).
                return false
            case .appendEntries, .installSnapshot, .timeoutNow, .acknowledged:
                becomeFollower(term: message.term, leader: message.from)
            default:
                becomeFollower(term: message.term, leader: nil)
            }
        } else if message.term < term {
            return admitStale(message)
        }
        return true
    }

    /// Answers messages from an earlier term, or their sender would be stuck (rule P17).
    private mutating func admitStale(_ message: RaftMessage) -> Bool {
        switch message.kind {
        case .preVoteRequest, .preVoteResponse:
            // A request is refused with our term. A response may come from a voter of an earlier term.
            return true
        case .voteRequest:
            send(.voteResponse(granted: false), to: message.from)
        case .appendEntries, .installSnapshot, .timeoutNow, .acknowledged:
            send(.termPassed, to: message.from)
        case .readIndexRequest(let ticket):
            send(.readIndexResponse(ticket, index: nil), to: message.from)
        case .voteResponse, .appendAccepted, .appendRejected, .entriesLost, .snapshotStored, .termPassed,
            .readIndexResponse:
            // Ignore answers to messages that this server sent in an earlier term (rule P12).
            break
        }
        return false
    }

    /// Whether there is a leader that seems to be alive. A follower relies on its leader for a minimum election timeout
    /// after the last message, unless the connection closes. With leases, the follower keeps its promise even after a
    /// disconnect.
    var hearsLeader: Bool {
        if now < promiseUntil { return true }
        guard let leader = state.follower?.leader else { return role == .leader }
        return leader.isConnected && now - leader.heardAt < UInt64(timing.electionTicks.lowerBound)
    }
}

// MARK: - Campaigning

extension RaftCore {
    /// The leader has gone silent, or a campaign has timed out.
    mutating func electionTimeout() {
        checkQuarantineWithoutLeader()
        if mayCampaign, !isVoteDelayed { return startPreVote() }
        if awaitsFounding, !configuration.voters.isEmpty { output.events.append(.foundersAwaited) }
        timeoutAt = now + random.ticks(in: timing.electionTicks)
        // The requests for votes have not been sent yet (rule P45).
        if role == .candidate, isVoteDelayed { return }
        // This server does not campaign, but it no longer knows a leader.
        becomeFollower(term: term, leader: nil)
    }

    /// Whether this server may campaign. It may do so until its removal commits: the others may need its vote, but have
    /// logs too short to win that vote (dissertation §4.2.2).
    var mayCampaign: Bool {
        !awaitsFounding && !isQuarantined && !isDiskStalled && !configuration.voters.isEmpty && mayBeVoter
    }

    /// Asks the voters whether they would elect this server. No term changes, so a working leader is safe (rule P16).
    mutating func startPreVote() {
        campaigns += 1
        if role != .preCandidate { preVoteSince = now }
        timeoutAt = now + retryTicks()
        var tally = VoteTally(configuration)
        tally.record(id, granted: true)
        enter(RoleState(preVotes: tally, after: state))
        if tally.verdict == .won { return startElection() }
        broadcast(.preVoteRequest(last: log.last), afterPersist: false)
    }

    /// Campaigns in a new term.
    ///
    /// The vote requests and the server's own vote wait until the new term is durable (rule P8). Otherwise a server
    /// could lose entries and term in a crash, campaign in the same term with a shorter log, and win by a late answer
    /// to its first request.
    mutating func startElection(isTransfer: Bool = false) {
        // The votes take as long as the pre-votes did. A transfer has no pre-votes, and no rival to retry against.
        let roundTrip = min(now - preVoteSince, UInt64(timing.electionTicks.lowerBound))
        let timeout = isTransfer ? random.ticks(in: timing.electionTicks) : retryTicks() + roundTrip
        hardState.term = term.next
        hardState.vote = id
        hardStateChanged = true
        enter(RoleState(votes: VoteTally(configuration)))
        timeoutAt = now + timeout
        broadcast(.voteRequest(last: log.last, isTransfer: isTransfer), afterPersist: true)
    }

    private mutating func retryTicks() -> UInt64 {
        random.ticks(in: campaigns <= timing.quickCampaigns ? timing.retryTicks : timing.electionTicks)
    }

    mutating func countPreVote(_ voter: NodeID, granted: Bool, campaignTerm: Term) {
        guard role == .preCandidate, campaignTerm == term else { return }
        switch state.count(voter, granted: granted) {
        case .won: startElection()
        case .lost: becomeFollower(term: term, leader: nil)
        case .open: break
        }
    }

    mutating func countVote(_ voter: NodeID, granted: Bool) {
        if state.countLate(voter, granted: granted) { return becomeLeader() }
        guard role == .candidate else { return }
        switch state.count(voter, granted: granted) {
        case .won: becomeLeader()
        case .lost: becomeFollower(term: term, leader: nil)
        case .open: break
        }
    }
}

// MARK: - Voting

extension RaftCore {
    mutating func answerPreVote(_ candidate: NodeID, candidateTerm: Term, last: LogPosition) {
        if ignoresCandidate(withLast: last) { return }
        let granted = candidateTerm >= term && last >= log.last && !hearsLeader
        // A new term would void the vote that is being synced (rule P45).
        if granted, isVoteDelayed { return }
        send(.preVoteResponse(granted: granted, campaignTerm: candidateTerm), to: candidate)
        // Yield to a candidate with a more up-to-date log, which could not win otherwise (rule P18).
        if granted && last > log.last && (role == .candidate || role == .preCandidate) {
            becomeFollower(term: term, leader: nil)
        } else if granted && role == .preCandidate && candidate < id && campaigns <= timing.quickCampaigns {
            // On distant links, most pre-votes overlap. If both servers continued, they would split the vote. Not
            // forever, because the other server may be unable to reach a majority.
            becomeFollower(term: term, leader: nil)
            timeoutAt = now + random.ticks(in: timing.electionTicks)
        }
    }

    /// Votes once in each term (Raft §5.2), for a log that is at least as up to date (Raft §5.4.1).
    ///
    /// A promise to the leader of an earlier term still holds, because any message can bring a new term (rule P24). A
    /// transfer is exempt: the leader gave up its lease first.
    mutating func answerVote(_ candidate: NodeID, last: LogPosition, isTransfer: Bool) {
        if ignoresCandidate(withLast: last) { return }
        let isFree = leader == nil && (isTransfer || now >= promiseUntil)
        guard isFree, hardState.vote == nil || hardState.vote == candidate, last >= log.last else {
            return send(.voteResponse(granted: false), to: candidate)
        }
        if hardState.vote == nil {
            hardState.vote = candidate
            hardStateChanged = true
        }
        timeoutAt = now + random.ticks(in: timing.electionTicks)
        sendAfterPersist(.voteResponse(granted: true), to: candidate)
    }

    /// Whether the candidate's log is so short that it may lack entries that this server lost (rule P34).
    private func ignoresCandidate(withLast last: LogPosition) -> Bool { quarantine.map { last < $0.bound } ?? false }
}

// MARK: - Changing role

extension RaftCore {
    mutating func becomeFollower(term newTerm: Term, leader newLeader: NodeID?) {
        let termIsNew = newTerm > term
        if termIsNew {
            hardState.term = newTerm
            hardState.vote = nil
            hardStateChanged = true
            answeredRound = .zero
        }
        var follower = FollowerState(leader: newLeader.map { FollowedLeader(id: $0, heardAt: now) })
        switch role {
        case .leader:
            timeoutAt = now + random.ticks(in: timing.electionTicks)
        case .candidate, .preCandidate:
            timeoutAt = now + retryTicks()
        case .follower:
            // The timeout stays the same, or candidates that cannot win could keep this server from campaigning.
            follower.knowsItWasRemoved = knowsItWasRemoved
            if !termIsNew {
                follower.receipt = following.receipt
                follower.goal = following.goal
            }
        }
        enter(RoleState(follower), termIsNew: termIsNew)
    }

    private mutating func becomeLeader() {
        // All counters start again, so that nothing from an earlier term counts (rules P12 and P15).
        let leader = LeaderState(
            electorate: Electorate(configuration, own: id),
            uncommittedBytes: log.payloadBytes(behind: commitIndex, upTo: log.lastIndex),
            termStart: log.lastIndex.next
        )
        enter(RoleState(leader))
        campaigns = 0
        timeoutAt = now + UInt64(timing.heartbeatTicks)
        followConfiguration()
        // Committing an entry of this term also commits all earlier entries (Raft §8; dissertation §6.4).
        appendOwn(.noop)
    }

    /// Becomes a follower, so that clients look for another leader (rule P20).
    mutating func stepDown() {
        becomeFollower(term: term, leader: nil)
    }

    /// Changes the role, the leader or both, and reports the change. Waiting reads fail.
    private mutating func enter(_ newState: RoleState, termIsNew: Bool = false) {
        failReads()
        let oldRole = role
        let oldLeader = leader
        state = newState
        if role != oldRole { output.events.append(.roleChanged(role, term: term)) }
        if leader != oldLeader || (termIsNew && leader != nil) {
            output.events.append(.leaderChanged(leader, term: term))
        }
    }

    /// Whether a quorum responded within the minimum election timeout (rule P20; dissertation §6.2). Checked every
    /// tick: checking once per timeout, as etcd does, could take two timeouts.
    var hearsQuorum: Bool { leading.isQuorum { isHeard($0) } }

    func isHeard(_ peer: Progress) -> Bool { now - peer.heardAt < UInt64(timing.electionTicks.lowerBound) }
}
