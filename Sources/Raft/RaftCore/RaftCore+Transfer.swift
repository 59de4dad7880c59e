// Transfer of leadership (dissertation §3.10). This file also handles a leader with a stalled disk (rule P36).

struct LeadershipTransfer: Sendable {
    let target: NodeID
    var deadline: UInt64
    var isTold = false
}

extension RaftCore {
    /// Transfers leadership (rule P25). Refuses commands meanwhile, and tells `target` to campaign once it has the
    /// whole log. Aborts if the target has not taken over within the maximum election timeout and `peerSyncTicks`.
    package mutating func transferLeadership(to target: NodeID) -> TransferOutcome {
        guard role == .leader else { return .notLeader(leader: leader) }
        if let transfer = leading.transfer { return .transferring(to: transfer.target) }
        guard let place = place(of: target), leading.peers[place].votes.contains(.voters) else { return .notVoter }
        guard isHeard(leading.peers[place]) else { return .unreachable }
        let deadline = now + UInt64(timing.electionTicks.upperBound) + peerSyncTicks
        leading.transfer = LeadershipTransfer(target: target, deadline: deadline)
        transferIfCaughtUp(place)
        return .started
    }

    /// The preferred transfer target. Nil if no other voter has responded recently.
    package var successor: NodeID? { role == .leader ? bestSuccessor : nil }

    mutating func checkTransfer() {
        if let transfer = leading.transfer, now >= transfer.deadline { abortTransfer() }
    }

    /// Tells the target of a transfer to campaign if it has the whole log. Unlike in etcd, the message is sent only
    /// once. Losing it costs an election timeout, but a duplicate could cause another election.
    mutating func transferIfCaughtUp(_ place: Int) {
        guard let transfer = leading.transfer, !transfer.isTold, transfer.target == leading.peers[place].id,
            leading.peers[place].match == log.lastIndex
        else { return }
        leading.transfer?.isTold = true
        // Catching up may have taken most of the time, and the target's vote request needs one more round trip.
        let deadline = max(transfer.deadline, now + UInt64(timing.electionTicks.lowerBound))
        leading.transfer?.deadline = deadline
        // Voters will elect the target even though this leader is alive.
        leading.reads.leaseIsForfeited = true
        send(.timeoutNow, to: transfer.target)
    }

    mutating func abortTransfer() {
        guard let aborted = leading.transfer.take() else { return }
        output.events.append(.transferAborted(to: aborted.target))
    }

    /// The leader tells this server to campaign, although that leader is alive.
    mutating func takeOver(from sender: NodeID) {
        guard role == .follower, leader == nil || leader == sender, mayCampaign else { return }
        campaigns = 1
        startElection(isTransfer: true)
    }
}

// MARK: - A stalled disk

extension RaftCore {
    mutating func nextTicket() -> PersistTicket {
        lastTicket += 1
        if openWrite == nil { openWrite = (lastTicket, now) }
        return PersistTicket(term: term, last: log.last, number: lastTicket)
    }

    mutating func writeFinished(_ number: UInt64) {
        guard let oldest = openWrite, number >= oldest.ticket else { return }
        lastWriteTicks = now - oldest.since
        // The disk cannot have started the next write before now.
        openWrite = number >= lastTicket ? nil : (number + 1, now)
    }

    /// Ticks that the disk has spent on its oldest pending write, if any.
    package var oldestWriteAge: UInt64? { openWrite.map { now - $0.since } }

    package var isDiskStalled: Bool { (oldestWriteAge ?? 0) >= UInt64(timing.electionTicks.upperBound) }

    /// Reports each stalled write once.
    mutating func reportStalledDisk() {
        guard isDiskStalled, let ticket = openWrite?.ticket, ticket != reportedStall else { return }
        reportedStall = ticket
        output.events.append(.diskStalled)
    }

    /// Election timeouts after which a leader with a stalled disk assumes that silent voters could replace it.
    private static var stallTimeout: UInt64 { 10 }

    /// Returns whether this leader's disk is stalled, and the other servers can do better (rule P36).
    ///
    /// An election needs working disks, and reads do not. So the others must first commit an entry that is newer than
    /// the stall. If all disks stall, the leader stays and answers reads.
    mutating func checkDisk() -> Bool {
        guard isDiskStalled else {
            leading.diskProbe = nil
            return false
        }
        reportStalledDisk()
        if let probe = leading.diskProbe {
            if commitIndex >= probe { return true }
        } else if commitIndex > persistedIndex, leading.transfer == nil {
            leading.diskProbe = appendOwn(.noop)
        }
        // A voter with a working disk may reach others that this leader does not.
        guard oldestWriteAge ?? 0 >= Self.stallTimeout * UInt64(timing.electionTicks.upperBound) else { return false }
        let voters = peers.filter { $0.votes.contains(.voters) }
        let working = voters.count { isHeard($0) && $0.match >= handedToDisk && $0.match > persistedIndex }
        return working > 0 && working + voters.count { !isHeard($0) } > configuration.voters.count / 2
    }

    /// Gives up leadership. Otherwise a leader that cannot write would stay in office through heartbeats.
    mutating func handOverStalledDisk() {
        if let successor = bestSuccessor { send(.timeoutNow, to: successor) }
        stepDown()
    }
}
