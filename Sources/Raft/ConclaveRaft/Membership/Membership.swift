import Conclave
import ConclaveNet
import RaftCore

enum MembershipMessage: Sendable {
    /// From now on, frames reach this incarnation of a peer.
    case linkUp(NodeID, incarnation: UInt64)
    case introduced(MemberRecord)
    /// A peer reports an empty log. With `isQuestion`, the peer also asks whether this server's log is empty.
    case saidEmpty(NodeID, isQuestion: Bool)
    /// A member reports that this server is not in the committed configuration at this entry.
    case reportedRemoved(of: LogIndex, by: NodeID)
    case asked(AdminCommand, AdminCompletion)
    /// See `RaftServer.change`.
    case planned(ConfigurationStep, from: Configuration, AdminCompletion)
    /// An operator's request that a follower forwards.
    case passedOn(AdminCommand, request: UInt64, from: NodeID)
    /// The leader's answer to a forwarded request. Nil means success.
    case answered(request: UInt64, by: NodeID, AdminError?)
}

/// A server's membership status in its cluster.
public enum MemberStanding: String, Hashable, Sendable {
    /// The server has a vote.
    case voter
    /// The server gets all data but has no vote.
    case learner
    /// The server has not been added to a cluster, or does not know yet that it was added.
    case waiting
    /// The server was removed from the cluster.
    case removed
}

extension RaftCore {
    var standing: MemberStanding {
        if isRemoved { return .removed }
        // Until a removal is committed, the previous standing applies.
        guard let configuration = openConfigurations.last(where: isNamed) else { return .waiting }
        return configuration.isVoter(id) ? .voter : .learner
    }
}

/// Follows the configuration: connects to its members, records them, and passes on operators' requests.
struct Membership {
    /// This server's record, or nil to skip introductions. Has no address if the transport routes by id.
    private let own: MemberRecord?
    private var addressBook: AddressBook
    /// Ticks to spend on one address of an unreachable member before switching to its other address.
    private let timeout: UInt64
    /// When to try the other addresses, in ticks.
    private var nextSwitchAt: UInt64
    private let outbox: Outbox
    private var administration: Administration<AdminCompletion>
    /// The addresses that the transport has.
    private var linked: [NodeID: HostAddress]?
    /// Connected servers that reported an empty log.
    private var emptyPeers: Set<NodeID> = []
    /// What the links were last updated for. Nil after a change of the address book.
    private var followed: (configurations: [Configuration], incarnations: [NodeID: UInt64])?

    /// `timeout` is in ticks. For `process`, see `Administration`.
    init(
        own: MemberRecord?,
        operatorRecords: [MemberRecord],
        process: UInt64,
        timeout: UInt64,
        outbox: Outbox,
        memberLimit: Int = .max
    ) {
        administration = Administration(process: process, memberLimit: memberLimit)
        self.own = own
        addressBook = AddressBook(own: own, operatorRecords: operatorRecords)
        self.timeout = timeout
        nextSwitchAt = timeout
        self.outbox = outbox
    }

    var isIdle: Bool { administration.isIdle }

    // MARK: Messages

    mutating func receive(_ message: consuming MembershipMessage, _ core: inout RaftCore, deadline: UInt64) {
        switch consume message {
        case .linkUp(let peer, let incarnation):
            addressBook.linkUp(peer, incarnation: incarnation)
            if peer == core.leaderToReach { followed = nil }
            core.peerConnected()
            if let own { outbox.send(.introduction(own), to: peer) }
            // A joining server knows no voters. A founder would take its question for a confirmation.
            if core.awaitsFounding, core.configuration.voters.contains(peer) {
                outbox.send(.hasNoLog(isQuestion: true), to: peer)
            }
        case .introduced(let record):
            addressBook.add(introduction: record, core)
            if record.isToBePromoted { administration.demoteFounder(for: record, &core) }
            followed = nil
            follow(core)
        case .saidEmpty(let peer, let isQuestion):
            // Only founders exchange these confirmations. A joining server also has an empty log, and may reuse the id
            // of a replaced founder.
            guard core.configuration.voters.contains(peer) else { return }
            if isQuestion, core.isEmptyFounder { outbox.send(.hasNoLog(isQuestion: false), to: peer) }
            emptyPeers.insert(peer)
            if core.awaitsFounding, unconfirmedFounders(core).isEmpty { core.foundersAgreed() }
        case .reportedRemoved(let index, let peer):
            // This server requests votes only from members, so only a member can legitimately report this.
            guard core.openConfigurations.contains(where: { $0.members.contains(peer) }) else { return }
            // The core accepts only a report of an entry after its own configuration. If that configuration is the
            // removal, this server has missed only the commit, so report the next index.
            // A joiner's snapshot may be later than its removal.
            let isOwnEntry = index == core.configurationIndex || core.standing == .waiting && core.leader == nil
            let confirmsOwnEntry = isOwnEntry && !core.configuration.members.contains(core.id)
            core.removalReported(of: confirmsOwnEntry ? core.configurationIndex.next : index)
        case .asked(let command, let completion):
            perform(administration.request(command, by: .client(completion), &core, deadline: deadline))
        case .planned(let step, let configuration, let completion):
            // Requests begin in order, so no other change can come between this check and the step.
            guard core.role == .leader, core.configuration == configuration, isIdle else {
                return completion.end(.failure(.refused(.changeInProgress)))
            }
            perform(administration.request(.change([step]), by: .client(completion), &core, deadline: deadline))
        case .passedOn(let command, let request, let sender):
            let requester = Administration<AdminCompletion>.Requester.server(sender, request: request)
            perform(administration.request(command, by: requester, &core, deadline: deadline))
        case .answered(let request, let server, let error):
            let result = error.map { AdminResult.failure($0) } ?? .success(())
            perform(administration.answered(request, by: server, result))
        }
    }

    private func unconfirmedFounders(_ core: RaftCore) -> [NodeID] {
        core.configuration.voters.filter { $0 != core.id && !emptyPeers.contains($0) }
    }

    mutating func linkDown(_ peer: NodeID, hasMoved: Bool, _ core: RaftCore) {
        perform(administration.linkDown(peer))
        emptyPeers.remove(peer)
        addressBook.linkDown(peer, hasMoved: hasMoved, core)
        followed = nil
        follow(core)
    }

    /// The core has handled a peer's message. The answer to a candidate may need a link to another directory.
    /// A joiner that a leader takes for a founder asks to become a learner.
    mutating func handled(_ message: RaftMessage, _ core: RaftCore) {
        switch message.kind {
        case .preVoteRequest, .voteRequest:
            follow(core)
            answerStranger(message, core)
        case .appendEntries, .installSnapshot:
            guard message.receiver == .founder, core.isEmptyJoiner, var own else { return }
            own.isToBePromoted = true
            outbox.send(.introduction(own), to: message.from)
        default: break
        }
    }

    /// Answers a non-member's vote request with a removal notice (rule P26). The sender may have been offline when it
    /// was removed.
    private func answerStranger(_ message: RaftMessage, _ core: RaftCore) {
        // A joiner cannot tell whether an answer is from before it was added, so only the leader gives one.
        if message.term == .zero, !core.hasCommittedInTerm { return }
        let configuration = core.configuration
        guard core.configurationIndex <= core.commitIndex, !configuration.voters.isEmpty,
            !configuration.isVoter(message.from), !configuration.learners.contains(message.from)
        else { return }
        // The link may lead to the sender's successor.
        if let linked = outbox.transport.incarnation(of: message.from), linked != message.sender { return }
        outbox.send(.notMember(core.configurationIndex), to: message.from)
    }

    /// A server that does not campaign gets no answer from `answerStranger`, so it sends a pre-vote request by itself.
    /// The request names an empty log: no server grants it, but every server answers it.
    /// A joiner whose log does not name it asks in term zero.
    private func askAboutRemoval(_ core: RaftCore) {
        let standing = core.standing
        guard core.leader == nil, standing != .removed, standing != .voter || core.isQuarantined else { return }
        let term = standing == .waiting ? .zero : core.term
        for member in core.configuration.members where member != core.id {
            // The member may have discarded this server's address, and needs it for the answer.
            if let own { outbox.send(.introduction(own), to: member) }
            outbox.send(RaftMessage(from: core.id, to: member, term: term, kind: .preVoteRequest(last: .start)))
        }
    }

    // MARK: Progress

    mutating func proceed(_ core: inout RaftCore) { perform(administration.proceed(&core)) }

    mutating func timePassed(_ core: inout RaftCore, now: UInt64) {
        if !isIdle { perform(administration.expire(at: now)) }
        if core.awaitsFounding {
            for founder in unconfirmedFounders(core) { outbox.send(.hasNoLog(isQuestion: true), to: founder) }
        }
        if core.role == .leader { administration.proposeOwnChange(recordsToWrite(core), &core) }
        if now >= nextSwitchAt {
            nextSwitchAt = now + timeout
            if addressBook.switchAddresses(core) { followed = nil }
            repeatIntroduction(core)
            askAboutRemoval(core)
        }
        follow(core)
    }

    /// The records of this leader, and of the members that it has reached at their addresses.
    private func recordsToWrite(_ core: RaftCore) -> [NodeID: MemberRecord] {
        var records: [NodeID: MemberRecord] = [:]
        records[core.id] = own
        for record in addressBook.linkedRecords {
            guard let incarnation = record.incarnation, core.mayRecord(record.id, incarnation: incarnation) else {
                continue
            }
            records[record.id] = record
        }
        return records
    }

    /// A transport may lose the introduction and keep its link. Only that message brings the record to the log.
    private func repeatIntroduction(_ core: RaftCore) {
        guard let own, let leader = core.leader, leader != own.id else { return }
        let written = core.configuration.record(of: own.id)
        guard written?.incarnation != own.incarnation || written?.clientAddress != own.clientAddress else { return }
        outbox.send(.introduction(own), to: leader)
    }

    mutating func leaderChanged(to leader: NodeID) { perform(administration.leaderChanged(to: leader)) }

    mutating func transferAborted() { perform(administration.transferAborted()) }

    private func perform(_ actions: [Administration<AdminCompletion>.Action]) {
        for action in actions {
            switch action {
            case .answer(.client(let completion), let result): completion.end(result)
            case .answer(.server(let server, let request), let result):
                var error: AdminError?
                if case .failure(let failure) = result { error = failure }
                outbox.send(.adminReply(request, error), to: server)
            case .forward(let command, let request, let leader):
                outbox.send(.adminRequest(request, command), to: leader)
            }
        }
    }

    // MARK: Following the configuration

    /// Updates the links, and the `PeerChecks` of the connections.
    mutating func follow(_ core: RaftCore) {
        let incarnations = outbox.checks.state.withLock { checks in
            checks.follow(core)
            return checks.facts.peerIncarnations
        }
        // Without addresses, the transport finds servers by id.
        guard let own, !own.peerAddress.isEmpty else { return }
        let current = (core.openConfigurations, incarnations)
        if let followed, followed == current { return }
        followed = current
        let peers = addressBook.addresses(core)
        if peers != linked { outbox.transport.setPeers(peers) }
        linked = peers
        for peer in addressBook.doubtfulLinks(core) where outbox.transport.redial(peer) {
            addressBook.linkDown(peer, hasMoved: true, core)
        }
    }
}
