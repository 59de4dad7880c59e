import Conclave
import RaftCore

extension Consensus {
    /// How often a leader with a full disk tries to transfer leadership to a server with space.
    static var handoverInterval: Duration { .seconds(10) }

    private enum SpaceCheck {
        case enough
        /// Pending commands may need the space, unless they overwrite existing values.
        case uncertain
        case none(RaftError.Refusal)
    }

    /// Whether a command of this size fits. Checked before appending, because servers cannot refuse a logged command.
    private mutating func spaceCheck(for sizeBytes: Int) -> SpaceCheck {
        if disk.space != .ample { return .none(.diskFull) }
        // The state of a follower may be old, so only the leader compares it with the limit.
        guard core.role == .leader, let limit = options.memoryLimit?.stateBytes else { return .enough }
        // A committed deletion that this leader has not applied yet may make space, and a follower may already have
        // confirmed it to the client. Also, a new leader does not know at first which entries are committed.
        let hasAppliedAll = core.hasCommittedInTerm && status.appliedIndex >= core.commitIndex
        // The size must be read between the two reads of the applied index. See `StatusCache.setApplied`.
        let stateBytes = status.stateBytes
        if stateBytes + sizeBytes > limit { return hasAppliedAll ? .none(.outOfMemory) : .uncertain }
        guard stateBytes + core.bytesUnderWay + sizeBytes > limit else { return .enough }
        // Entries that were applied since the last batch would otherwise count twice.
        core.applied(status.appliedIndex)
        return stateBytes + core.bytesUnderWay + sizeBytes > limit ? .uncertain : .enough
    }

    /// Why this server refuses a command of its client. Nil if it proposes the command.
    mutating func refusal(of purpose: ProposalPurpose, _ command: [UInt8]) -> RaftError.Refusal? {
        if options.forwardsWithFullDisk, core.role != .leader { return nil }
        guard case .none(let refusal) = spaceCheck(for: command.count), adds(purpose, command[...]) else { return nil }
        return refusal
    }

    /// Why a leader refuses an entry that a follower forwards. Nil if it accepts the entry.
    mutating func refusal(ofForwarded payload: [UInt8]) -> RefusedProposal.Reason? {
        switch obstacle(to: payload) {
        case nil: nil
        case .refusal(.diskFull): .diskFull
        case .refusal(.outOfMemory): .outOfMemory
        // The follower tries again until its client's timeout.
        case .refusal, .wait: .notLeading
        }
    }

    /// Why a leader does not append an entry now.
    enum Obstacle {
        case refusal(RaftError.Refusal)
        /// Commands in progress or a snapshot may make space.
        case wait
    }

    /// Checks a leader's memory and disk. Waiting for snapshots keeps the log from crowding out the state.
    mutating func obstacle(to payload: [UInt8]) -> Obstacle? {
        guard core.role == .leader else { return nil }
        if disk.isReserveExhausted || lacksQuorum(withCapacityFor: payload) { return .refusal(.diskFull) }
        let spaceCheck = self.spaceCheck(for: payload.count)
        let isLogFull = self.isLogFull
        if case .enough = spaceCheck, !isLogFull { return nil }
        guard adds(payload) else { return nil }
        if case .none(let refusal) = spaceCheck { return .refusal(refusal) }
        if isLogFull { askForSnapshot() }
        return .wait
    }

    func reportFullDisk(to leader: NodeID) {
        outbox.send(.diskFull(takesDeletions: disk.space == .low && !disk.isReserveExhausted), to: leader)
    }

    mutating func recordFullDisk(of peer: NodeID, takesDeletions: Bool) {
        guard core.configuration.isVoter(peer) else { return }
        space.fullDisks[peer] = (takesDeletions, now + UInt64(options.timing.electionTicks.lowerBound))
    }

    /// Whether the entry would need a follower that has no space for it. A leader cannot commit past an entry that most
    /// servers cannot store, so after the next election it would answer no reads.
    private mutating func lacksQuorum(withCapacityFor payload: [UInt8]) -> Bool {
        if space.fullDisks.isEmpty { return false }
        space.fullDisks = space.fullDisks.filter { [now] in $0.value.until > now }
        let addsData = adds(payload)
        let unable = space.fullDisks.filter { addsData || !$0.value.takesDeletions }
        let able = core.configuration.members.filter { $0 == core.id || links.reaches($0) && unable[$0] == nil }
        return !unable.isEmpty && !core.configuration.isQuorum(Set(able))
    }

    /// Requests a snapshot to shrink the log in memory. The snapshot policy is not enough, because it does not count
    /// the entries that were appended while the last snapshot was being written.
    private mutating func askForSnapshot() {
        guard !space.hasAskedForSnapshot else { return }
        space.hasAskedForSnapshot = true
        writer.send(.snapshotNeeded)
    }

    private var isLogFull: Bool {
        guard core.role == .leader, let limit = options.memoryLimit else { return false }
        return core.logMemoryBytes > limit.logBytes
    }

    private func adds(_ payload: [UInt8]) -> Bool {
        guard let (header, start) = try? ProposalHeader.decode(payload) else { return false }
        return adds(header.purpose, payload[start...])
    }

    /// Whether a request adds data. Session requests never count: sessions are bounded, expire, and may be needed to
    /// delete data.
    private func adds(_ purpose: ProposalPurpose, _ command: ArraySlice<UInt8>) -> Bool {
        switch purpose {
        case .command, .sessionCommand: !codec.freesSpace(Array(command))
        case .registerSession, .keepSessionAlive, .endSession: false
        }
    }

    /// Transfers leadership if the disk is full, so that writes can resume. A target with a full disk declines.
    mutating func handOverForSpace() {
        guard core.role == .leader, disk.space != .ample, now >= space.handoverDueAt, let best = core.successor else {
            return
        }
        space.handoverDueAt = now + Self.handoverInterval.nanoseconds / options.tick.nanoseconds
        // Tries another server each time, because the best one may also have no space.
        let candidates = [best] + core.configuration.voters.filter { $0 != core.id && $0 != best }
        _ = core.transferLeadership(to: candidates[space.handoverCount % candidates.count])
        space.handoverCount += 1
    }
}
