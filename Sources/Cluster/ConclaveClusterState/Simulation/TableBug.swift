import ConclaveFaultSites

/// Plants a bug in a table from outside, by changing a command or the data around it. Only simulations run this code.
package struct TableBug: Sendable {
    private let bug: PlantedBug

    /// Nil unless such a bug is planted on the calling thread.
    package static var planted: TableBug? {
        let bugs: [PlantedBug] = [
            .noEpochCheck, .ownClock, .timerFirst, .lostCheckpoint, .stickyRetry, .secondOutcome, .unfairJobs,
            .missedDeletion, .staleIndex, .blindMigration,
        ]
        return bugs.first(where: \.fires).map { TableBug(bug: $0) }
    }

    /// Stands in for `DurableTable.apply`.
    package func apply(
        _ command: DurableCommand,
        to table: inout DurableTable,
        at stamp: UInt64,
        _ ownership: Ownership,
        _ output: inout DurableTable.Output
    ) throws(UnreadableClusterData) -> ClusterAnswer {
        var command = command
        var reported: [JobRecord] = []
        var paused: [ActorKey] = []
        switch command {
        case .commit(let batch) where bug == .noEpochCheck: command = .commit(try table.withCurrentEpochs(batch))
        case .commit(let batch) where bug == .ownClock: try batch.forEachCommit { table.makeTimersDue(for: $0) }
        case .jobs(var batch):
            if bug == .lostCheckpoint { batch.reports.removeAll { $0.result == .running } }
            reported = batch.reports.compactMap { table.jobs[ActorKey(kind: batch.kind, key: $0.key)] }
            if bug == .unfairJobs { paused = table.jobs.pauseJobsOfLaterStarters(of: batch.kind) }
            command = .jobs(batch)
        case .repair(var repair) where bug == .blindMigration:
            if repair.request.id.text.hasPrefix("conclave.migration/") { repair.planned = nil }
            command = .repair(repair)
        default: break
        }
        let answer = try table.apply(command, at: stamp, ownership, &output)
        switch bug {
        case .timerFirst: for wake in output.wakes { table.forgetTimesOfSends(to: wake.actor) }
        case .stickyRetry: for record in reported { table.jobs.forgetFailedServers(of: record.job.id) }
        case .secondOutcome: for record in reported { table.jobs.revive(record) }
        case .unfairJobs: for id in paused { table.jobs.change(id) { if $0.state == .paused { $0.state = .waiting } } }
        case .missedDeletion: table.feeds.forgetDeletions()
        case .staleIndex: output.replacements = output.replacements.map(\.withoutDifference)
        default: break
        }
        return answer
    }
}

extension DurableTable {
    fileprivate func withCurrentEpochs(_ batch: CommitBatch) throws(UnreadableClusterData) -> CommitBatch {
        var writer = FieldWriter()
        try batch.forEachCommit {
            writer.put(
                Commit(actor: $0.actor, epoch: map[$0.actor.shard].epoch, steps: $0.steps, afterSends: $0.afterSends)
            )
        }
        var changed = CommitBatch(
            memberEpoch: batch.memberEpoch,
            lane: batch.lane,
            sequence: batch.sequence,
            commits: writer.bytes[...]
        )
        changed.mustNotGrow = batch.mustNotGrow
        changed.version = batch.version
        return changed
    }

    fileprivate mutating func makeTimersDue(for commit: Commit) {
        let now = time.now
        for id in commit.steps.compactMap(\.deliveredItem) where inbox(of: commit.actor)?.item(id)?.timer != nil {
            changeInbox(of: commit.actor) { $0.change(id) { $0.due = min($0.due, now) } }
        }
    }

    fileprivate mutating func forgetTimesOfSends(to actor: ActorKey) {
        for send in (inbox(of: actor) ?? Inbox()).mail where send.time > 0 {
            changeInbox(of: actor) { $0.change(send.id) { $0.time = 0 } }
        }
    }
}

extension DurableTable.Replacement {
    /// Claims that a changed state had its new value before.
    fileprivate var withoutDifference: Self { old == nil || new == nil ? self : Self(actor: actor, old: new, new: new) }
}

extension FeedTable {
    /// Keeps `droppedThrough`, so that no reader learns of the loss.
    fileprivate mutating func forgetDeletions() {
        for (kind, feed) in kinds where feed.deletionBytes > 0 {
            kinds[kind] = Feed(id: feed.id, changedAt: feed.changedAt, droppedThrough: feed.droppedThrough)
            kinds[kind]?.gaps = feed.gaps
        }
    }
}

extension JobTable {
    /// Of the jobs that any runner may claim, leaves only those of the oldest one's starter. Returns the others.
    fileprivate mutating func pauseJobsOfLaterStarters(of kind: ClusterName) -> [ActorKey] {
        let waiting = records.values.flatMap(\.values).filter { $0.job.id.kind == kind && $0.state == .waiting }
        let claimable = waiting.filter { record in
            record.needsSlot && record.preference == nil && record.separation == .none && record.unreadableFor.isEmpty
        }
        let jobs = claimable.map(\.job).sorted { $0.number < $1.number }
        let later = jobs.filter { $0.starter != jobs[0].starter }.map(\.id)
        for id in later { change(id) { $0.state = .paused } }
        return later
    }

    fileprivate mutating func forgetFailedServers(of id: ActorKey) {
        guard case .delayed = self[id]?.state else { return }
        change(id) {
            $0.failedOn = []
            $0.preference = nil
        }
    }

    /// Adds a job again if its outcome has left.
    fileprivate mutating func revive(_ record: JobRecord) {
        guard self[record.job.id] == nil, record.attempts == 1 else { return }
        var record = record
        record.state = .waiting
        // A cancelled job makes no further attempt, and would otherwise repeat its outcome for ever.
        record.attempts = 2
        add(record)
    }
}
