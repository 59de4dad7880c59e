import RaftCore

enum VersionMessage: Sendable {
    /// A peer's version of the state machine. With `isQuestion`, the peer asks for this server's.
    case reported(UInt32, by: NodeID, isQuestion: Bool)
    /// The leader of a term sent an entry that this server cannot read.
    case unreadableEntry(LogIndex, leader: NodeID, Term)
    /// A follower forwarded a command that this server cannot read.
    case unreadableProposal(ForwardedProposal, from: NodeID)
    case unreadableRequest(UInt64, payload: [UInt8], from: NodeID)
    /// The leader did not admit a command that this server forwarded.
    case notAdmitted(ProposalID, Term, VersionGap)
}

extension Consensus {
    mutating func receive(_ message: VersionMessage) {
        switch message {
        case .reported(let version, let peer, let isQuestion):
            if core.configuration.members.contains(peer) { versions.report(version, of: peer) }
            if isQuestion { outbox.send(.machineVersion(versions.own, isQuestion: false), to: peer) }
        case .unreadableEntry(let index, let leader, let term):
            guard unreadableLogs.add(ofLeaderIn: term, at: index) else { return }
            warn(
                """
                the leader \(leader) sent a command that this build cannot read in full (entry \(index.rawValue)). \
                This server does not follow a log with that command. Upgrade this server
                """
            )
        case .unreadableProposal(let proposal, let peer):
            refuse(proposal, ownGap(to: proposal.payload), from: peer)
        case .unreadableRequest(let id, let payload, let peer):
            outbox.send(.answer(id, .notAdmitted(ownGap(to: payload))), to: peer)
        case .notAdmitted(let id, let term, let gap): failForwarded(id, in: term, .notAdmitted(gap))
        }
    }

    /// Forgets a peer's version when the link to it changes, and asks for it over a new link.
    mutating func renewVersion(of peer: NodeID, isLinked: Bool) {
        versions.report(nil, of: peer)
        if isLinked, versions.own > 0 { askForVersion(of: peer) }
    }

    /// Why this server must not append or forward a command that needs this version. Nil if it may.
    mutating func gap(toVersion needed: UInt32) -> VersionGap? {
        guard needed > 0 else { return nil }
        // A follower knows only the leader's version. The leader checks all members.
        var members: [NodeID] { core.role == .leader ? core.configuration.members : core.leader.map { [$0] } ?? [] }
        guard let gap = versions.gap(needed: needed, inUse: status.versionInUse, members: members) else { return nil }
        // The question or its answer may have been lost.
        if gap.found == nil { askForVersion(of: gap.member) }
        return gap
    }

    func refuse(_ proposal: ForwardedProposal, _ gap: VersionGap, from peer: NodeID) {
        guard let id = ProposalHeader.id(of: proposal.payload) else { return }
        outbox.send(.notAdmitted(id, proposal.term, gap), to: peer)
    }

    private func askForVersion(of peer: NodeID) {
        outbox.send(.machineVersion(versions.own, isQuestion: true), to: peer)
    }

    private func ownGap(to payload: [UInt8]) -> VersionGap {
        VersionGap(member: core.id, needed: ProposalHeader.version(of: payload), found: versions.own)
    }
}
