internal import RaftCore

/// Bugs that real Raft implementations had, and bugs of a key-value store. Tests plant them through `FaultInjection` to
/// prove that the checkers find them.
package enum PlantedBug: String, CaseIterable, Sendable {
    case commitsOldTerms
    case changesTooEarly
    case keepsConfigurationAcrossSnapshot
    case countsTooFew
    case commitsBeyondProof
    case shortensOnEveryAppend
    case promisesBeforeDisk
    case asksForVotesBeforeDisk
    case forgetsVote
    case completesBeforeDisk
    case trustsLateCompletions
    case countsOldAcknowledgements
    case ignoresEarlierTerms
    case confirmsAnyRound
    case countsItselfWhenRemoved
    case admitsWipedServers
    case ignoresLostEntries
    case votesForAnyLog
    case believesInFewerVoters
    case ignoresOutgoingVoters
    case appliesByChance
    case revivesExpiredKeys
    case expiresByOwnClock
    case tearsTransactions
    case losesWatches
    case skipsMessages

    /// Whether the bug is in the key-value store, and not in Raft.
    package var isInStore: Bool { faultInjection.storeBug != nil }

    /// What goes wrong, in one sentence.
    package var summary: String {
        switch self {
        case .commitsOldTerms: "A leader commits entries of earlier terms by counting copies."
        case .changesTooEarly: "A new leader changes the membership before it has committed an entry."
        case .keepsConfigurationAcrossSnapshot:
            "A server keeps its old configuration when it installs a snapshot."
        case .countsTooFew: "A leader commits with one server fewer than a majority."
        case .commitsBeyondProof: "A follower commits entries after the last one that a message proves."
        case .shortensOnEveryAppend:
            "Each AppendEntries truncates the log after its last entry, not only at a conflict."
        case .promisesBeforeDisk: "Votes and acknowledgements are sent before they are durable."
        case .asksForVotesBeforeDisk: "A candidate requests votes before its log and term are durable."
        case .forgetsVote: "A restarted server remembers its term but not its vote."
        case .completesBeforeDisk: "A write counts as durable as soon as it is issued."
        case .trustsLateCompletions: "A write that completes in a later term counts for the new log."
        case .countsOldAcknowledgements: "Old acknowledgements count as current ones."
        case .ignoresEarlierTerms: "Messages of earlier terms are not answered."
        case .confirmsAnyRound: "Any acknowledgement confirms the latest read round."
        case .countsItselfWhenRemoved: "A leader without a vote still counts itself."
        case .admitsWipedServers: "A server that lost its disk is not refused."
        case .ignoresLostEntries: "A server whose disk lost entries continues as if its log had always been shorter."
        case .votesForAnyLog: "Servers vote without comparing logs."
        case .believesInFewerVoters: "One server starts with a smaller configuration, and so with smaller quorums."
        case .ignoresOutgoingVoters: "A joint configuration needs a quorum of the new voters only."
        case .appliesByChance: "Some commands have no effect on one server."
        case .revivesExpiredKeys: "APPEND to a key that has expired brings its old value back."
        case .expiresByOwnClock: "A read hides a key that is overdue by its server's clock, without asking the log."
        case .tearsTransactions: "Only the first four commands of a transaction are applied."
        case .losesWatches: "EXEC overlooks that a watched key was created and deleted again."
        case .skipsMessages: "A server that catches up from a snapshot keeps its subscribers."
        }
    }

    /// The broken rule in *Raft's pitfalls*, the section in Raft's paper or dissertation, or the store's command.
    package var rule: String {
        switch self {
        case .commitsOldTerms: "P1"
        case .changesTooEarly: "P2"
        case .keepsConfigurationAcrossSnapshot: "P4"
        case .countsTooFew, .believesInFewerVoters: "P5"
        case .commitsBeyondProof: "P6"
        case .shortensOnEveryAppend: "P7"
        case .promisesBeforeDisk, .asksForVotesBeforeDisk, .forgetsVote, .completesBeforeDisk: "P8"
        case .trustsLateCompletions: "P10"
        case .countsOldAcknowledgements: "P12"
        case .ignoresEarlierTerms: "P17"
        case .confirmsAnyRound: "P22"
        case .countsItselfWhenRemoved: "P26"
        case .admitsWipedServers: "P28"
        case .ignoresLostEntries: "P34"
        case .votesForAnyLog: "§5.4.1"
        case .ignoresOutgoingVoters: "§4.3"
        case .appliesByChance: "§2"
        case .revivesExpiredKeys, .expiresByOwnClock: "EXPIRE"
        case .tearsTransactions: "MULTI"
        case .losesWatches: "WATCH"
        case .skipsMessages: "PUBSUB"
        }
    }

    /// How to plant the bug.
    package var faultInjection: FaultInjection {
        var faultInjection = FaultInjection()
        switch self {
        case .revivesExpiredKeys, .expiresByOwnClock, .tearsTransactions, .losesWatches, .skipsMessages:
            faultInjection.storeBug = self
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
        case .admitsWipedServers: faultInjection.admitsWipedServers = true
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
                (core.leading.termStart, core.commitIndex) = (before.leading.termStart, before.commitIndex)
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
                (core.persistedIndex, core.persistedTerm) = (ticket.last.index, core.term)
            }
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
