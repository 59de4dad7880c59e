@_exported public import ConclaveFaultSites

extension PlantedBug {
    /// The part of the product that has the bug.
    package enum Part: Sendable {
        case raft, store
        /// References, groups, names and singletons across servers.
        case actors
        case durable
    }

    package var part: Part {
        switch self {
        case .revivesExpiredKeys, .expiresByOwnClock, .tearsTransactions, .losesWatches, .skipsMessages,
            .dropsHeldReads:
            .store
        case .twiceAfterReconnect, .lostMonitor, .earlyEviction, .ignoredGap: .actors
        case .noEpochCheck, .earlyReply, .uncheckedRead, .sendOutsideCommit, .lateCall, .ownClock, .timerFirst,
            .askFirst,
            .sharedRoom, .earlyJob, .secondOutcome, .staleWatch, .unfairJobs, .stickyRetry, .lostCheckpoint,
            .staleIndex, .missedDeletion, .blindMigration, .skippedSend:
            .durable
        default: .raft
        }
    }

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
        case .mixesClusters: "A server with another cluster's data can be added."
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
        case .dropsHeldReads: "A read that waits for a leader is not tried again."
        case .twiceAfterReconnect: "The last messages of an association are sent again in the next one."
        case .lostMonitor: "The end of an association does not end its proxies."
        case .earlyEviction: "The leader evicts a suspended server without waiting for its lease."
        case .ignoredGap: "Frames after a lost one are accepted."
        case .noEpochCheck: "The table accepts the commits of an owner that has lost its shard."
        case .earlyReply: "Replies leave before the commit."
        case .uncheckedRead: "A turn that changes nothing is answered from the local replica."
        case .sendOutsideCommit: "Sends are committed after the state."
        case .lateCall: "A call that has timed out is still sent and started, however old it is."
        case .ownClock: "Timers fire by the owner's own clock."
        case .askFirst: "An ask overtakes a committed send that its owner has not seen yet."
        case .skippedSend: "A read skips a committed send whose turn has failed."
        case .timerFirst: "A due timer overtakes earlier sends."
        case .sharedRoom: "One key can take all of a router's capacity."
        case .earlyJob: "A job's work begins before its turn is committed."
        case .secondOutcome: "A job stays in the table after its outcome has left."
        case .unfairJobs: "A starter keeps its turn until it has no job left."
        case .stickyRetry: "A retry does not avoid the server on which the job has failed."
        case .lostCheckpoint: "The checkpoints of a running attempt are not committed."
        case .staleIndex: "An index keeps the old entries of a state that has changed."
        case .missedDeletion: "A followed kind keeps no record of a deletion."
        case .blindMigration: "A migration stores a state although a turn has changed it meanwhile."
        case .staleWatch: "A slow reader keeps the oldest state that it has not taken, not the latest."
        }
    }

    /// The broken rule in *Raft's pitfalls*, the section in Raft's paper or dissertation, or the store's command.
    /// Nil for the bugs of an actor cluster.
    package var rule: String? {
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
        case .admitsWipedServers, .mixesClusters: "P28"
        case .ignoresLostEntries: "P34"
        case .votesForAnyLog: "§5.4.1"
        case .ignoresOutgoingVoters: "§4.3"
        case .appliesByChance: "§2"
        case .revivesExpiredKeys, .expiresByOwnClock: "EXPIRE"
        case .tearsTransactions: "MULTI"
        case .losesWatches: "WATCH"
        case .skipsMessages: "PUBSUB"
        case .dropsHeldReads: "GET"
        default: nil
        }
    }
}
