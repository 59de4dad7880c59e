import ConclaveFaultSites

/// Plants a bug in a table from outside, by changing a command or the data around it. Only simulations run this code.
package struct TableBug: Sendable {
    private let bug: PlantedBug

    /// Nil unless such a bug is planted on the calling thread.
    package static var planted: TableBug? {
        let bugs: [PlantedBug] = [.noEpochCheck, .ownClock, .timerFirst, .lostCheckpoint, .stickyRetry, .secondOutcome]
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
        switch command {
        case .commit(let batch) where bug == .noEpochCheck: command = .commit(try table.withCurrentEpochs(batch))
        case .commit(let batch) where bug == .ownClock: try batch.forEachCommit { table.makeTimersDue(for: $0) }
        case .jobs(var batch):
            if bug == .lostCheckpoint { batch.reports.removeAll { $0.result == .running } }
            reported = batch.reports.compactMap { table.jobs[ActorKey(kind: batch.kind, key: $0.key)] }
            command = .jobs(batch)
        default: break
        }
        let answer = try table.apply(command, at: stamp, ownership, &output)
        switch bug {
        case .timerFirst: for wake in output.wakes { table.forgetTimesOfSends(to: wake.actor) }
        case .stickyRetry: for record in reported { table.jobs.forgetFailedServers(of: record.job.id) }
        case .secondOutcome: for record in reported { table.jobs.revive(record) }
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
        for send in inbox(of: actor)?.mail ?? [] where send.time > 0 {
            changeInbox(of: actor) { $0.change(send.id) { $0.time = 0 } }
        }
    }
}

extension JobTable {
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
