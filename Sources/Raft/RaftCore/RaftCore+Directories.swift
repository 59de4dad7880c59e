// A server is an id with an incarnation, and each voter of each configuration means one data directory (rule P43).
// The exceptions for stored data without marks or records are in RaftCore+UnrecordedJoiners.swift.

// MARK: - This server

extension RaftCore {
    /// Whether this server is a member of `configuration`, and not only has the id of one.
    package func isNamed(in configuration: Configuration) -> Bool {
        let listing = configuration.listing(of: id)
        // An unrecorded learner may be an earlier directory with this id.
        guard listing != .unrecorded else { return !directory.isJoiner && configuration.learners.contains(id) }
        return directory.isNamed(by: listing)
    }

    /// Whether this directory has a vote in the last configuration known to be committed, or in the next one.
    var mayBeVoter: Bool {
        if isPromotedWithoutRecord { return true }
        return directory.isNamed(by: configuration.listing(of: id))
            && openConfigurations.contains { $0.isVoter(id) && isNamed(in: $0) }
    }

    /// A joiner catches up through configurations from before it was added. They say nothing about its removal.
    mutating func checkWasAdded() {
        guard !wasAdded else { return }
        // The leader had committed the removal of any predecessor before it first contacted this server.
        let isCurrent = log.term(at: commitIndex) == term && commitIndex >= state.follower?.goal.latest ?? .zero
        wasAdded =
            configurations.contains(where: isNamed)
            || isCurrent && leader != nil && configurationIndex <= commitIndex && configuration.learners.contains(id)
    }
}

// MARK: - Other servers

extension RaftCore {
    /// The directory that `peer` stands for now. This server exchanges messages only with that one.
    ///
    /// This can differ from the configuration's listing. A leader also knows which founders have answered, and which
    /// servers it is removing. Any other server also knows which directories have shown it a newer log.
    package func expectedDirectory(of peer: NodeID) -> Listing {
        if let place = place(of: peer) {
            let expected = leading.peers[place].expectedDirectory
            // Until a founder's demotion is committed, another leader may still count on that founder's vote.
            if expected == .unrecorded, openConfigurations[0].listing(of: peer) == .founder { return .founder }
            return expected
        }
        let newer = newerPeers.incarnation(of: peer, newerThan: log.last)
        return newer.map(Listing.recorded) ?? configuration.listing(of: peer)
    }

    /// The leader, or the one that takes this empty joiner for a founder.
    package var leaderToReach: NodeID? { leader ?? (isEmptyJoiner ? mistakenLeader?.id : nil) }

    /// The incarnation in the `expectedDirectory` of each other server that has one.
    package var peerIncarnations: [NodeID: UInt64] {
        var incarnations: [NodeID: UInt64] = [:]
        for peer in configuration.members + peers.map(\.id) + newerPeers.ids where peer != id {
            incarnations[peer] = expectedDirectory(of: peer).incarnation
        }
        return incarnations
    }

    /// Whether this leader may write the directory of a member into the configuration.
    ///
    /// A directory that has accepted this leader's log has stored the cluster's identity, and that it is a joiner.
    package func mayRecord(_ member: NodeID, incarnation: UInt64) -> Bool {
        if let recorded = configuration.listing(of: member).incarnation { return recorded == incarnation }
        guard let place = place(of: member), leading.peers[place].hasAccepted else { return false }
        guard let answering = leading.peers[place].incarnation else { return true }
        return answering == incarnation
    }
}

// MARK: - Receiving

extension RaftCore {
    /// Returns whether `message` is meant for this directory, and comes from the one that its sender's id stands for.
    mutating func checkDirectories(of message: RaftMessage) -> Bool {
        guard checkReceiver(of: message), checkSender(of: message) else { return false }
        if message.receiver == .unrecorded, message.isFromLeader, message.term >= term, hasNoLog {
            directory.isJoiner = true
            wasAdded = false
        }
        return true
    }

    private mutating func checkReceiver(of message: RaftMessage) -> Bool {
        guard let receiver = message.receiver, !directory.isNamed(by: receiver) else { return true }
        if isForPromotedLearner(message) { return true }
        guard receiver == .founder, message.isFromLeader else { return false }
        // This leader has already treated this directory as its learner.
        if message.term == term, hardState.vote == message.from { return true }
        recordMistakenLeader(of: message)
        return false
    }

    /// A leader takes this joiner for a founder. Warns once in each term.
    private mutating func recordMistakenLeader(of message: RaftMessage) {
        guard message.term > max(term, mistakenLeader?.term ?? .zero) else { return }
        mistakenLeader = (message.from, message.term)
        // This server's request to become a learner must reach that directory, and not its predecessor.
        if let sender = message.sender, let last = message.shownLog, isEmptyJoiner {
            newerPeers.record(message.from, incarnation: sender, last: last)
        }
        output.events.append(
            .warning(
                "server \(message.from.rawValue) takes this joining server for a founder. If this server does not "
                    + "become a member soon, remove server \(id.rawValue) from the cluster, and add it again"
            )
        )
    }

    private mutating func checkSender(of message: RaftMessage) -> Bool {
        guard let sender = message.sender else { return true }
        switch message.kind {
        case .preVoteResponse, .voteResponse: return configuration.listing(of: message.from).allows(sender)
        default: break
        }
        if let last = message.shownLog, last > log.last {
            newerPeers.record(message.from, incarnation: sender, last: last)
            return newerPeers.incarnation(of: message.from, newerThan: log.last) == sender
        }
        return expectedDirectory(of: message.from).allows(sender)
    }
}

// MARK: - Sending

extension RaftCore {
    /// Addresses a request to the directory that the configuration names, and an answer to the one that has asked.
    func message(_ kind: RaftMessage.Kind, to peer: NodeID) -> RaftMessage {
        var message = RaftMessage(from: id, to: peer, term: term, kind: kind)
        message.receiver =
            switch kind {
            case .preVoteRequest, .voteRequest: configuration.listing(of: peer)
            case .preVoteResponse, .voteResponse, .termPassed:
                lastSender.map(Listing.recorded) ?? expectedDirectory(of: peer)
            default: expectedDirectory(of: peer)
            }
        return message
    }
}

extension RaftMessage {
    var isFromLeader: Bool {
        switch kind {
        case .appendEntries, .installSnapshot, .acknowledged, .timeoutNow: true
        default: false
        }
    }

    /// The end of the log of a candidate or a leader. A leader's log is newer than any other log of its term.
    var shownLog: LogPosition? {
        switch kind {
        case .preVoteRequest(let last), .voteRequest(let last, _): last
        default: isFromLeader ? LogPosition(index: LogIndex(.max), term: term) : nil
        }
    }
}
