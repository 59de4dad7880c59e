// Transfer of leadership (dissertation §3.10). This file also handles a leader with a stalled disk (rule P36).

struct LeadershipTransfer: Sendable {
    let target: NodeID
    var deadline: UInt64
    var isTold = false
}

extension RaftCore {
    /// Transfers leadership (rule P25). Refuses commands meanwhile, and tells `target` to campaign once it has the
    /// whole log. Aborts if the target has not taken over within an election timeout.
    package mutating func transferLeadership(to target: NodeID) -> TransferOutcome {
        guard role == .leader else { return .notLeader(leader: leader) }
        if let transfer = leading.transfer { return .transferring(to: transfer.target) }
        guard let place = place(of: target), leading.peers[place].votes.contains(.voters) else { return .notVoter }
        guard isHeard(leading.peers[place]) else { return .unreachable }
        leading.transfer = LeadershipTransfer(target: target, deadline: now + UInt64(timing.electionTicks.upperBound))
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

    /// Gives up leadership. Otherwise a leader that cannot commit would stay in office through heartbeats (rule P36).
    mutating func handOverStalledDisk() {
        reportStalledDisk()
        if let successor = bestSuccessor { send(.timeoutNow, to: successor) }
        stepDown()
    }
}
