/// Known bugs, which tests plant to prove that the checkers find them. `ConclavePlantedBugs` describes each.
package enum PlantedBug: String, CaseIterable, FaultSite {
    // Bugs that real implementations of Raft had. They have no site: a `FaultInjection` changes a core from outside.
    case commitsOldTerms, changesTooEarly, keepsConfigurationAcrossSnapshot, countsTooFew, commitsBeyondProof
    case shortensOnEveryAppend, promisesBeforeDisk, asksForVotesBeforeDisk, forgetsVote, completesBeforeDisk
    case trustsLateCompletions, countsOldAcknowledgements, ignoresEarlierTerms, confirmsAnyRound
    case countsItselfWhenRemoved, admitsWipedServers, ignoresLostEntries, votesForAnyLog, believesInFewerVoters
    case ignoresOutgoingVoters, appliesByChance

    // The server around the core.
    case mixesClusters

    // The store.
    case revivesExpiredKeys, expiresByOwnClock, tearsTransactions, losesWatches, skipsMessages, dropsHeldReads

    // Actors across servers.
    case twiceAfterReconnect, lostMonitor, earlyEviction, ignoredGap

    // Durable actors.
    case noEpochCheck, earlyReply, uncheckedRead, sendOutsideCommit, lateCall, ownClock, timerFirst, sharedRoom
    case askFirst, earlyJob, secondOutcome, staleWatch, unfairJobs, stickyRetry, lostCheckpoint, staleIndex
    case missedDeletion, blindMigration, skippedSend

    /// Lets the sites of `bug` fire on the calling thread while `body` runs. Nil plants nothing.
    package static func planting<Result>(_ bug: PlantedBug?, _ body: () throws -> Result) rethrows -> Result {
        try FaultProbe.using(bug.map { bug in FaultProbe { $0 as? PlantedBug == bug } }, body)
    }
}
