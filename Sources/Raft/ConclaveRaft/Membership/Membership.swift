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
        for configuration in openConfigurations.reversed() {
            if configuration.isVoter(id) { return .voter }
            if configuration.learners.contains(id) { return .learner }
        }
        return .waiting
    }
}

/// Follows the configuration: connects to its members, and refuses servers with another data directory.
struct Membership {
    /// Maximum records kept for connected non-members. Beyond this, the lowest id is evicted.
    private static let strangerBound = 16

    /// This server's record, or nil to skip introductions. Has no address if the transport routes by id.
    private let own: MemberRecord?
    /// The addresses that the operator gave at startup. They may be newer than those in the log (if the whole cluster
    /// has moved) or older (if single members have).
    private let operatorRecords: [MemberRecord]
    /// The addresses in the log at startup. Nil until the first link update.
    private var addressesAtStart: [NodeID: String]?
    /// Members that this server contacts at the operator's address instead of the log's.
    private var atOperatorAddress: Set<NodeID> = []
    /// Ticks to spend on one address of an unreachable member before switching to its other address.
    private let timeout: UInt64
    /// When to try the other addresses, in ticks.
    private var nextSwitchAt: UInt64
    private let outbox: Outbox
    private let incarnations: KnownIncarnations
    private var administration: Administration<AdminCompletion>
    private var introduced: [NodeID: MemberRecord] = [:]
    /// The incarnations of connected servers. A server may return with another data directory, and its old record must
    /// then not be written to the log (rule P28).
    private var incarnationsUp: [NodeID: UInt64] = [:]
    private var linked: [NodeID: HostAddress]?
    /// Connected servers that reported an empty log.
    private var emptyPeers: Set<NodeID> = []
    /// The configurations that the links were last updated for. Nil after a server has sent a new record.
    private var followed: [Configuration]?

    /// `timeout` is in ticks. For `process`, see `Administration`.
    init(
        own: MemberRecord?,
        operatorRecords: [MemberRecord],
        process: UInt64,
        timeout: UInt64,
        outbox: Outbox,
        incarnations: KnownIncarnations,
        memberLimit: Int = .max
    ) {
        administration = Administration(process: process, memberLimit: memberLimit)
        self.own = own
        self.operatorRecords = operatorRecords
        self.timeout = timeout
        nextSwitchAt = timeout
        self.outbox = outbox
        self.incarnations = incarnations
    }

    var isIdle: Bool { administration.isIdle }

    // MARK: Messages

    mutating func receive(_ message: consuming MembershipMessage, _ core: inout RaftCore, deadline: UInt64) {
        switch consume message {
        case .linkUp(let peer, let incarnation):
            incarnationsUp[peer] = incarnation
            core.peerConnected()
            if let own { outbox.send(.introduction(introduction(own, for: peer)), to: peer) }
            // A joining server knows no voters. A founder would take its question for a confirmation.
            if core.awaitsFounding, core.configuration.voters.contains(peer) {
                outbox.send(.hasNoLog(isQuestion: true), to: peer)
            }
        case .introduced(let record): introduce(record, core)
        case .saidEmpty(let peer, let isQuestion):
            // Only founders exchange these confirmations. A joining server also has an empty log, and may reuse the id
            // of a replaced founder.
            guard core.configuration.voters.contains(peer) else { return }
            if isQuestion, core.hasNoLog { outbox.send(.hasNoLog(isQuestion: false), to: peer) }
            emptyPeers.insert(peer)
            if core.awaitsFounding, unconfirmedFounders(core).isEmpty { core.foundersAgreed() }
        case .reportedRemoved(let index, let peer):
            // This server requests votes only from members, so only a member can legitimately report this.
            guard core.openConfigurations.contains(where: { $0.members.contains(peer) }) else { return }
            // The core accepts only a report of an entry after its own configuration. If that configuration is the
            // removal, this server has missed only the commit, so report the next index.
            let confirmsOwnEntry = index == core.configurationIndex && !core.configuration.members.contains(core.id)
            core.removalReported(of: confirmsOwnEntry ? index.next : index)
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

    /// An old server ignores a host name in the log, and prefers an introduction to the log. So it gets an IP address.
    private func introduction(_ own: MemberRecord, for peer: NodeID) -> MemberRecord {
        guard let name = try? HostAddress(own.peerAddress), name.numeric == nil,
            let address = outbox.transport.numericAddress(for: peer)
        else { return own }
        var record = own
        record.peerAddress = "\(address.with(port: name.port))"
        return record
    }

    private func unconfirmedFounders(_ core: RaftCore) -> [NodeID] {
        core.configuration.voters.filter { $0 != core.id && !emptyPeers.contains($0) }
    }

    private mutating func introduce(_ record: MemberRecord, _ core: RaftCore) {
        introduced[record.id] = record
        followed = nil
        let members = Set(core.openConfigurations.flatMap(\.members))
        let strangers = introduced.keys.filter { !members.contains($0) && $0 != record.id }.sorted()
        if strangers.count >= Self.strangerBound { introduced[strangers[0]] = nil }
        follow(core)
    }

    /// Handles a lost link. Removes a non-member's record, unless the peer only moved to another address.
    mutating func linkDown(_ peer: NodeID, hasMoved: Bool, _ core: RaftCore) {
        perform(administration.linkDown(peer))
        incarnationsUp[peer] = nil
        emptyPeers.remove(peer)
        guard !hasMoved, introduced[peer] != nil,
            !core.openConfigurations.contains(where: { $0.members.contains(peer) })
        else {
            return
        }
        introduced[peer] = nil
        followed = nil
        follow(core)
    }

    /// Answers a non-member's vote request with a removal notice (rule P26). The sender may have been offline when it
    /// was removed.
    func answerStranger(_ message: RaftMessage, _ core: RaftCore) {
        switch message.kind {
        case .preVoteRequest, .voteRequest: break
        default: return
        }
        let configuration = core.configuration
        guard core.configurationIndex <= core.commitIndex, !configuration.voters.isEmpty,
            !configuration.isVoter(message.from), !configuration.learners.contains(message.from)
        else { return }
        outbox.send(.notMember(core.configurationIndex), to: message.from)
    }

    /// A server that does not campaign gets no answer from `answerStranger`, so it sends a pre-vote request by itself.
    /// The request names an empty log: no server grants it, and servers of all releases answer it.
    private func askAboutRemoval(_ core: RaftCore) {
        let standing = core.standing
        guard core.leader == nil, standing == .learner || standing == .voter && core.isQuarantined else { return }
        for member in core.configuration.members where member != core.id {
            // The member may have discarded this server's address, and needs it for the answer.
            if let own { outbox.send(.introduction(introduction(own, for: member)), to: member) }
            outbox.send(RaftMessage(from: core.id, to: member, term: core.term, kind: .preVoteRequest(last: .start)))
        }
    }

    // MARK: Progress

    mutating func proceed(_ core: inout RaftCore) { perform(administration.proceed(&core)) }

    mutating func timePassed(_ core: inout RaftCore, now: UInt64) {
        if !isIdle { perform(administration.expire(at: now)) }
        if core.awaitsFounding {
            for founder in unconfirmedFounders(core) { outbox.send(.hasNoLog(isQuestion: true), to: founder) }
        }
        if let own, introduced[own.id] != own {
            introduced[own.id] = own
            followed = nil
        }
        if core.role == .leader { administration.proposeOwnChange(introduced.filter { mayRecord($0.value) }, &core) }
        if now >= nextSwitchAt {
            nextSwitchAt = now + timeout
            switchAddresses()
            repeatIntroduction(core)
            askAboutRemoval(core)
        }
        follow(core)
    }

    /// Whether the record is from this server, or from a connected one that has this cluster's data.
    private func mayRecord(_ record: MemberRecord) -> Bool {
        if record.id == own?.id { return true }
        guard let incarnation = incarnationsUp[record.id], incarnation == record.incarnation else { return false }
        return outbox.identity.state.withLock { $0.mayRecord(record.id, incarnation: incarnation) }
    }

    /// A transport may lose the introduction and keep its link. Only that message brings the client address to the log.
    private func repeatIntroduction(_ core: RaftCore) {
        guard let own, let leader = core.leader, leader != own.id,
            core.configuration.record(of: own.id)?.clientAddress ?? "" != own.clientAddress
        else { return }
        outbox.send(.introduction(introduction(own, for: leader)), to: leader)
    }

    private mutating func switchAddresses() {
        for record in operatorRecords where incarnationsUp[record.id] == nil && introduced[record.id] == nil {
            if atOperatorAddress.remove(record.id) == nil { atOperatorAddress.insert(record.id) }
            followed = nil
        }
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

    /// Updates links and known incarnations. Servers that are being removed stay connected until that is committed.
    mutating func follow(_ core: RaftCore) {
        let configurations = core.openConfigurations
        guard configurations != followed else { return }
        followed = configurations
        var peers: [NodeID: HostAddress] = [:]
        for configuration in configurations {
            for record in configuration.records { link(record, &peers) }
        }
        let addresses = Dictionary(
            configurations.flatMap(\.records).map { ($0.id, $0.peerAddress) },
            uniquingKeysWith: { $1 }
        )
        let atStart = addressesAtStart ?? addresses
        if addressesAtStart == nil, let own, own.peerAddress != atStart[own.id] {
            // This server has moved, so the others have probably moved too.
            atOperatorAddress = Set(operatorRecords.map(\.id))
        }
        addressesAtStart = atStart
        for record in operatorRecords where atOperatorAddress.contains(record.id) {
            // An address that changed in the log since the start is newer than the operator's.
            if let address = addresses[record.id], address == atStart[record.id] { link(record, &peers) }
        }
        // A server's own record is at least as new as the log.
        for record in introduced.values.sorted(by: { $0.id < $1.id }) { link(record, &peers) }
        peers[core.id] = nil
        incarnations.follow(core.configuration)
        // Without addresses, the transport finds servers by id.
        guard let own, !own.peerAddress.isEmpty, peers != linked else { return }
        linked = peers
        outbox.transport.setPeers(peers)
    }

    private func link(_ record: MemberRecord, _ peers: inout [NodeID: HostAddress]) {
        guard let address = try? HostAddress(record.peerAddress) else { return }
        peers[record.id] = address
    }
}
