package import ConclaveFaultSites
internal import RaftCore

extension PlantedBug {
    /// How to plant the bug.
    package var faultInjection: FaultInjection {
        var faultInjection = FaultInjection()
        switch self {
        case .promisesBeforeDisk:
            faultInjection.sendsBeforePersist = { _ in true }
        case .asksForVotesBeforeDisk:
            faultInjection.sendsBeforePersist = { if case .voteRequest = $0.kind { true } else { false } }
        case .forgetsVote:
            faultInjection.restored = { disk in
                var disk = disk
                disk.hardState.vote = nil
                return disk
            }
        case .completesBeforeDisk:
            faultInjection.reportsWritesEarly = true
        case .ignoresLostEntries:
            faultInjection.restored = { disk in
                var disk = disk
                disk.lost = nil
                return disk
            }
        case .votesForAnyLog: faultInjection.changeMessage = Self.claimLongestLog
        case .confirmsAnyRound: faultInjection.changeMessage = Self.claimLatestReadRound
        case .countsOldAcknowledgements: faultInjection.changeMessage = Self.claimCurrentSession
        case .ignoresEarlierTerms: faultInjection.changeMessage = Self.ignoreEarlierTerms
        case .admitsWipedServers:
            faultInjection.admitsWipedServers = true
            faultInjection.changeMessage = Self.ignoreDirectories
        case .appliesByChance: faultInjection.forgetsEffect = { id, place in id == NodeID(2) && place % 100 == 99 }
        case .believesInFewerVoters:
            faultInjection.firstConfiguration = { id, beginning in
                id == NodeID(1) ? Configuration(voters: Array(beginning.voters.prefix(2))) : beginning
            }
        case .commitsOldTerms:
            faultInjection.afterInput = { _, _, core in core.commitByCounting(core.configuration.voters.count / 2 + 1) }
        case .changesTooEarly:
            faultInjection.skipsRollCall = true
            faultInjection.beforeInput = { input, core in
                guard case .change = input, core.role == .leader else { return }
                core.leading.termStart = .zero
                core.commitIndex = core.lastIndex
            }
            faultInjection.afterInput = { input, before, core in
                guard case .change = input, core.role == .leader else { return }
                core.leading.termStart = before.leading.termStart
                core.commitIndex = before.commitIndex
            }
        case .ignoresOutgoingVoters:
            faultInjection.afterInput = { _, _, core in core.changeElectorate { $0.without(.outgoing) } }
        case .keepsConfigurationAcrossSnapshot:
            faultInjection.afterInput = { _, before, core in
                guard core.logStart.index > before.commitIndex else { return }
                core.configurations = ConfigurationHistory(before.configuration, at: core.logStart.index)
            }
        case .countsItselfWhenRemoved:
            faultInjection.afterInput = { _, _, core in core.changeElectorate { $0.including(.voters) } }
        case .countsTooFew:
            faultInjection.afterInput = { _, _, core in
                guard core.configuration.voters.count > 2, core.role == .leader else { return }
                core.commitByCounting(core.configuration.voters.count / 2, from: core.leading.termStart)
            }
        case .commitsBeyondProof:
            faultInjection.afterInput = { input, _, core in
                guard let append = core.followed(input) else { return }
                core.commitIndex = max(core.commitIndex, min(append.leaderCommit, core.lastIndex))
            }
        case .shortensOnEveryAppend:
            faultInjection.afterInput = { input, _, core in
                guard let append = core.followed(input) else { return }
                let kept = max(append.lastIndex, core.commitIndex)
                if kept < core.lastIndex { core.cut(from: kept.next) }
            }
        case .trustsLateCompletions:
            faultInjection.afterInput = { input, _, core in
                guard case .persisted(let ticket) = input, core.persistedIndex < ticket.last.index,
                    ticket.last.index <= core.lastIndex
                else { return }
                core.persistedIndex = ticket.last.index
                core.persistedTerm = core.term
            }
        default: faultInjection.bugAtSite = self
        }
        return faultInjection
    }

    // MARK: Changed messages

    @Sendable private static func claimLongestLog(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? {
        var heard = message
        let last = LogPosition(index: LogIndex(1 << 40), term: Term(1 << 40))
        switch message.kind {
        case .voteRequest: heard.kind = .voteRequest(last: last, isTransfer: false)
        case .preVoteRequest: heard.kind = .preVoteRequest(last: last)
        default: break
        }
        return heard
    }

    @Sendable private static func claimLatestReadRound(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? {
        guard case .appendAccepted(let match, _, let session) = message.kind else { return message }
        var heard = message
        heard.kind = .appendAccepted(match: match, readRound: core.startedReadRound, session: session)
        return heard
    }

    @Sendable private static func claimCurrentSession(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? {
        guard case .appendAccepted(let match, let round, _) = message.kind, message.term <= core.term,
            let session = core.peerStatus.first(where: { $0.id == message.from })?.session
        else { return message }
        var heard = message
        heard.term = core.term
        heard.kind = .appendAccepted(match: match, readRound: round, session: session)
        return heard
    }

    @Sendable private static func ignoreDirectories(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? {
        RaftMessage(from: message.from, to: message.to, term: message.term, kind: message.kind)
    }

    @Sendable private static func ignoreEarlierTerms(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? {
        message.term < core.term ? nil : message
    }
}

extension RaftCore {
    /// Changes the quorums of a leader.
    fileprivate mutating func changeElectorate(_ change: (Electorate) -> Electorate) {
        if role == .leader { leading.electorate = change(leading.electorate) }
    }

    /// The AppendEntries that this follower has just accepted.
    fileprivate func followed(_ input: CoreInput) -> AppendEntries? {
        guard case .message(let message) = input, case .appendEntries(let append) = message.kind, role == .follower,
            leader == message.from, term == message.term
        else { return nil }
        return append
    }

    /// Commits entries of any term once `count` voters have them. The leader counts too.
    fileprivate mutating func commitByCounting(_ count: Int, from first: LogIndex = .zero) {
        guard role == .leader, !configuration.isJoint, configuration.isVoter(id) else { return }
        var matches = peerStatus.filter { configuration.isVoter($0.id) }.map(\.match)
        matches.append(persistedIndex)
        matches.sort(by: >)
        let reached = matches[count - 1]
        if reached >= first { commitIndex = max(commitIndex, reached) }
    }
}

extension Electorate {
    fileprivate func without(_ half: VotingHalves) -> Electorate {
        Electorate(voters: voters, outgoing: half == .outgoing ? 0 : outgoing, own: own.subtracting(half))
    }

    fileprivate func including(_ half: VotingHalves) -> Electorate {
        Electorate(voters: voters, outgoing: outgoing, own: own.union(half))
    }
}
