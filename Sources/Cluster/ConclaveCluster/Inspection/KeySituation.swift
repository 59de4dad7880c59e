import ConclaveClusterState
import RaftCore

/// All that the table has about one key, at one point of the log.
struct KeySituation: Sendable {
    let actor: ActorKey
    let owner: NodeID?
    let state: StoredState?
    let inbox: Inbox
    /// If the key is that of a job.
    let job: JobRecord?
    let time: LogTime
    /// The log time of the reading.
    let now: Microseconds
    /// See `KeyHistory.beganAt`.
    let historyBeganAt: Microseconds
    /// A page of the jobs that the actor has started. Those of data format 4 come first, with the number 0.
    private(set) var jobs: [JobRecord]
    private(set) var jobCount: Int
    private(set) var hasMoreJobs: Bool
    private let error: KeyHistory.Failure?
    private let runnersOfKinds: [ClusterName: [ServerProcess]]

    /// Reads `jobLimit` jobs whose numbers are above `number`. Throws what `DurableDirectory` throws.
    init(
        _ actor: ActorKey,
        jobsAfter number: UInt64? = nil,
        jobLimit: Int,
        in directory: DurableDirectory,
        timeout: Duration
    ) async throws {
        let view = directory.access.replica.view
        let (found, oldShards) = try await directory.read(timeout) { table in
            (Self(actor, jobsAfter: number ?? 0, jobLimit: jobLimit, in: table, view), table.shardsOfOldJobs)
        }
        self = found
        try addOldJobs(in: oldShards, isFirstPage: number == nil, jobLimit: jobLimit)
    }

    /// Completes the page of jobs. Data format 4 has no index of starters, so this reads all of its jobs.
    mutating func addOldJobs(in oldShards: [KeyedParts], isFirstPage: Bool, jobLimit: Int) throws {
        var old = Lowest<JobRecord>(limit: jobLimit) { $0.job.id < $1.job.id }
        for shard in oldShards where !actor.kind.isKindOfJob {
            try Task.checkCancellation()
            for key in shard.keys {
                let id = ActorKey(key, in: shard.id)
                guard let record = OldJob.record(id, shard.states[key], shard.inboxes[key], number: 0, at: 0),
                    record.job.starter == actor
                else { continue }
                jobCount += 1
                if isFirstPage { old.add(record) }
            }
        }
        jobs = old.sorted + jobs
        hasMoreJobs = jobs.count > jobLimit
        jobs = Array(jobs.prefix(jobLimit))
    }

    /// Runs on the applier.
    init(
        _ actor: ActorKey,
        jobsAfter number: UInt64,
        jobLimit: Int,
        in table: DurableTable,
        _ view: ReplicaView
    ) {
        let ownership = view.content.ownership
        self.actor = actor
        owner = table.server(of: actor, ownership)
        state = table.state(of: actor)
        inbox = table.inbox(of: actor) ?? Inbox()
        job = table.jobs[actor]
        time = table.time
        now = max(view.logTime, table.time.now)
        historyBeganAt = table.history.beganAt
        error = table.history.lastError(of: actor)
        (jobs, jobCount) = table.jobs.started(by: actor, after: number, limit: jobLimit + 1)
        hasMoreJobs = false
        let kinds = Set(jobs.map(\.job.id.kind) + [actor.kind])
        runnersOfKinds = Dictionary(uniqueKeysWithValues: kinds.map { ($0, table.runners(of: $0, ownership)) })
    }

    /// The servers that run this job's kind.
    var runners: [ServerProcess] { runnersOfKinds[actor.kind] ?? [] }

    /// Messages that were set aside, then timers, then sends.
    var items: [InboxItem] {
        let timers = Array(inbox.timers).filter { !$0.isFlagged }
        return inbox.unresolved.sorted { $0.id < $1.id } + timers + Array(inbox.mail).drop(while: \.isFlagged)
    }

    /// `job`, or what data format 4 has in its place.
    var anyJob: JobRecord? {
        job ?? (actor.kind.isKindOfJob ? OldJob.record(actor, state, inbox, number: 0, at: 0) : nil)
    }

    var lastTurn: Microseconds? { state.flatMap { $0.turnAt == 0 ? nil : $0.turnAt } }

    /// If the table has recorded none, a message that was set aside has it.
    var lastError: (text: String, time: Microseconds?)? {
        let reason = error?.reason ?? inbox.unresolved.max { $0.id < $1.id }?.reason
        return reason.map { (String(decoding: $0, as: UTF8.self), error?.time) }
    }

    func phase(of record: JobRecord) -> JobFailureReport.State {
        record.phase(among: runnersOfKinds[record.job.id.kind] ?? [])
    }
}

// MARK: For the inspector

extension KeySituation {
    /// Adds the times, the error and the jobs.
    func complete(_ report: inout KeyReport) {
        report.lastError = lastError.map { ErrorReport(text: $0.text, at: $0.time.map(moment)) }
        guard !actor.kind.isKindOfJob else { return report.job = anyJob.map(self.report) }
        report.lastTurn = lastTurn.map(moment)
        if state != nil, lastTurn == nil, historyBeganAt > 0 { report.lastTurnBefore = moment(historyBeganAt) }
        report.jobs = jobPage
    }

    fileprivate var jobPage: ReportPage<PendingJobReport> {
        var rows = [PendingJobReport]()
        var shownBytes = 0
        for record in jobs where shownBytes < DurableInspection.pageBytes {
            let row = report(record)
            shownBytes += record.lastError.count + (row.progressJSON?.utf8.count ?? 0)
            rows.append(row)
        }
        let hasMore = hasMoreJobs || rows.count < jobs.count
        return ReportPage(rows: rows, total: jobCount, next: hasMore ? "\(jobs[rows.count - 1].job.number)" : nil)
    }

    private func report(_ record: JobRecord) -> PendingJobReport {
        let job = record.job
        let progress = record.checkpoint.isEmpty ? nil : StoredCheckpoint(record.checkpoint)
        return PendingJobReport(
            kind: KindName(job.id.kind).name,
            key: job.id.key.text,
            starterKind: job.starter.kind.text,
            starterKey: job.starter.key.text,
            state: phase(of: record),
            started: job.startedAt == 0 ? nil : moment(job.startedAt),
            attempts: Int(record.attempts),
            failures: Int(record.failures),
            error: record.errorText,
            runsOn: record.claim?.holder.server.rawValue,
            lastServer: record.lastServer?.rawValue,
            dueInSeconds: record.dueAt.map { DurableInspection.seconds(from: now, to: $0) },
            isCancelled: record.isCancelled,
            progressJSON: progress.flatMap { $0.bytes.count <= DurableInspection.shownMessageBytes ? $0.json : nil }
        )
    }

    private func moment(_ past: Microseconds) -> MomentReport {
        MomentReport(date: isoText(time.date(of: past)), secondsAgo: DurableInspection.seconds(from: past, to: now))
    }
}

extension DurableDirectory {
    /// A page of the jobs that a durable actor has started.
    package func jobs(of key: String, kind: String, after number: UInt64?, limit: Int, timeout: Duration) async throws
        -> ReportPage<PendingJobReport>
    {
        let actor = try ActorKey(kind: kind, key: key)
        return try await KeySituation(actor, jobsAfter: number, jobLimit: limit, in: self, timeout: timeout).jobPage
    }
}

extension JobRecord {
    /// When the delay after a failed attempt ends.
    var dueAt: Microseconds? { if case .delayed(let time) = state { time } else { nil } }

    /// Why the latest attempt has failed, or why the job cannot continue.
    var errorText: String? {
        if state == .paused, end != nil { return "the job " + Self.messageFailureText }
        if !lastError.isEmpty { return String(decoding: lastError, as: UTF8.self) }
        return losses.isEmpty ? nil : "the server of an attempt has failed"
    }
}

extension DurableTable {
    /// Empty once the upgrade has converted all jobs.
    var shardsOfOldJobs: [KeyedParts] {
        let ids = map.version.storesJobsAsRecords ? oldJobShards : shards.keys.filter(\.kind.isKindOfJob)
        return ids.map { KeyedParts($0, in: self) }
    }
}
