// Links on which one message takes longer than an election timeout.
//
// Raft is safe in any order of messages, so the transport may let small ones overtake. Progress is another matter: a
// heartbeat names the last entry that was sent, and a follower rejects it if that entry is still on its way. Such a
// heartbeat keeps its place, where it reveals lost entries. A second one names an acknowledged entry, and overtakes.
//
// Moving bytes count as contact. Contact only delays elections and resignations. Reads and leases need answers.

extension RaftMessage {
    /// Whether this message is small, and loses nothing by arriving before earlier ones.
    package var mayOvertake: Bool {
        switch kind {
        case .appendEntries(let append): append.mayOvertake
        case .installSnapshot: false
        default: true
        }
    }
}

extension RaftCore {
    /// Part of a message from `peer` has arrived.
    package mutating func bytesArrived(from peer: NodeID) {
        if role == .leader, let place = place(of: peer) {
            leading.peers[place].heardAt = now
        } else if role == .follower, leader == peer {
            following.recordLeaderContact(at: now)
            timeoutAt = now + random.ticks(in: timing.electionTicks)
        }
    }

    /// `peer` has read part of what this server sent.
    ///
    /// A follower ignores this, or its forwarded commands could keep it from replacing a leader that hangs. A leader
    /// cannot be misled for long, because it stops sending entries and chunks to a peer that does not answer.
    package mutating func bytesDelivered(to peer: NodeID) {
        guard role == .leader, let place = place(of: peer) else { return }
        let now = now
        leading.peers[place].heardAt = now
        leading.peers[place].transfer?.postponeResend(now: now)
    }

    func isBulk(_ bytes: Int) -> Bool { limits.bulkBytes.map { bytes >= $0 } ?? false }

    /// Repeats the term, the commit index and the read round in a heartbeat that overtakes the entries in flight. Read
    /// rounds are frequent, so they get one only behind bulk.
    mutating func overtakeEntries(toPeerAt place: Int) {
        let count = leading.peers[place].inflight.count
        let bytes = leading.peers[place].inflight.bytes
        guard limits.bulkBytes != nil, count > 0, leading.isHeartbeatDue || isBulk(bytes) else { return }
        let match = leading.peers[place].match
        var heartbeat = AppendEntries(
            previous: log.term(at: match).map { LogPosition(index: match, term: $0) } ?? .start,
            entries: [],
            leaderCommit: commitIndex,
            readRound: leading.reads.startedRound,
            session: leading.peers[place].session
        )
        heartbeat.mayOvertake = true
        send(.appendEntries(heartbeat), to: leading.peers[place].id)
    }
}
