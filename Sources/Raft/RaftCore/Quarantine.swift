// A server is quarantined if it may have lost entries that it acknowledged (rule P34).
//
// Either the server finds its log damaged at startup, or the leader sees the server reject a position that it
// acknowledged earlier. Such a rejection may simply be late or repeated. So the leader just starts a new replication
// session, stops counting the server, and reminds the server of what it acknowledged in this term. Within a term, a log
// never loses what its leader saw acknowledged. So if the server lacks that entry, its disk has lost it. The server
// stores this fact and then reports it, and the leader sends the entries again.
//
// Why this is safe:
//
// - Anything committed with this server's help is at or before the reminder's `bound`. This server acknowledged it to
//   that leader, or it was committed before that leader's term (leader completeness, Raft §5.4.3).
// - Until those entries are back, the server behaves as if its log ended at `bound`. Voting less often than Raft allows
//   is always safe.
// - The vote may be lost too. But a server stores the leader that it follows as its vote, and never votes in an earlier
//   term.
//
// A loss is not detected if the server votes before it hears from the leader of the last term in which it promised
// anything. A later leader does not know what the server acknowledged to an earlier leader.

/// The extent of a possible loss. A quarantined server does not campaign, because its log looks shorter than it was. It
/// votes only for candidates that it would have voted for with its whole log, and does not answer others.
struct Quarantine: Sendable {
    /// The last position that the server could have held.
    let bound: LogPosition

    func joined(with other: Quarantine) -> Quarantine {
        let index = max(bound.index, other.bound.index)
        return Quarantine(bound: LogPosition(index: index, term: max(bound.term, other.bound.term)))
    }

    /// Whether all entries that this server may have helped commit are restored: up to `bound`, or up to an entry of a
    /// later term. That term's leader had all earlier commits (Raft §5.4.3), and this log matches that leader's.
    func isOver(committed: LogPosition) -> Bool { committed.index >= bound.index || committed.term > bound.term }
}

// MARK: - Leader

extension RaftCore {
    /// Stops counting a peer until it replies again. The peer rejected a position that it had acknowledged, so either
    /// the rejection is late or the peer has lost entries.
    mutating func suspectLoss(byPeerAt place: Int) {
        if leading.peers[place].match > .zero, leading.peers[place].transfer == nil {
            beginSession(withPeerAt: place)
            leading.peers[place].suspectLoss()
            leading.peers[place].messageDue = true
            replicationDue = true
        }
        remind(peerAt: place)
    }

    mutating func remind(peerAt place: Int) {
        let acknowledged = leading.peers[place].acknowledged
        // The peer may have acknowledged entries to earlier leaders: all those before this term, or in the snapshot.
        let needed = max(acknowledged, leading.termStart - 1, log.start.index)
        guard acknowledged > .zero, let neededTerm = log.term(at: needed) else { return }
        let term = log.term(at: acknowledged) ?? leading.peers[place].acknowledgedTerm
        let position = LogPosition(index: acknowledged, term: term)
        let bound = LogPosition(index: needed, term: neededTerm)
        send(.acknowledged(position, bound: bound, session: leading.peers[place].session), to: leading.peers[place].id)
    }

    mutating func entriesLost(byPeerAt place: Int, from index: LogIndex) {
        guard index > .zero, index <= leading.peers[place].next else { return }
        beginSession(withPeerAt: place)
        leading.peers[place].lost(from: index)
        leading.peers[place].messageDue = true
        replicationDue = true
    }
}

// MARK: - Follower

extension RaftCore {
    /// The leader of this term reminds this server of what it has acknowledged.
    mutating func compare(
        acknowledged position: LogPosition,
        bound: LogPosition,
        in session: ReplicationSession,
        with sender: NodeID
    ) {
        // This server won this term, so a message from another leader is damaged or hostile.
        guard role != .leader else { return }
        recordLeaderContact(sender)
        guard position.index > commitIndex, !holds(position) else { return }
        let agreed = log.lastPosition(atOrBefore: position.index, termAtMost: position.term)
        let reported = Quarantine(bound: bound)
        let quarantine = self.quarantine?.joined(with: reported) ?? reported
        if hardState.lost != quarantine.bound {
            self.quarantine = quarantine
            hardState.lost = quarantine.bound
            hardStateChanged = true
            output.events.append(.lossFound(min(agreed.index.next, bound.index)...quarantine.bound.index))
        }
        // This message makes the leader forget the acknowledgement, so the record of the loss must be durable first.
        sendAfterPersist(.entriesLost(from: agreed.index.next, session: session), to: sender)
    }

    /// Whether this log has what the leader says was acknowledged. The term is zero if the leader no longer knows it.
    private func holds(_ position: LogPosition) -> Bool {
        position.term == .zero ? position.index <= log.lastIndex : log.contains(position)
    }

    /// Ends the quarantine if everything that may have been lost is back and durable.
    mutating func checkQuarantine() {
        // Use the durable part of the committed log. Under load, the disk may never catch up with the commit index.
        let index = min(commitIndex, persistedIndex)
        guard let quarantine, let term = log.term(at: index),
            quarantine.isOver(committed: LogPosition(index: index, term: term))
        else { return }
        endQuarantine()
    }

    /// Like `checkQuarantine`, for a server without a leader. If the durable log is at least as up to date as `bound`,
    /// it has every entry that this server may have helped commit, because the leader that created the log's last entry
    /// had them all (Raft §5.4.3).
    mutating func checkQuarantineWithoutLeader() {
        guard let quarantine, let term = log.term(at: persistedIndex),
            LogPosition(index: persistedIndex, term: term) >= quarantine.bound
        else { return }
        endQuarantine()
    }

    private mutating func endQuarantine() {
        quarantine = nil
        if hardState.lost != nil {
            hardState.lost = nil
            hardStateChanged = true
        }
        output.events.append(.quarantineOver)
    }
}
