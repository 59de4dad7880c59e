package import Conclave
import ConclaveBytes
import ConclaveClusterState
import RaftCore

/// All kinds, and all that needs an operator, at one point of the log.
package struct DurableInspection: Sendable {
    package static let shownMessageBytes = 16 << 10
    /// A job counts as failing once this many attempts have failed or have lost their server.
    private static let failingAfter: UInt64 = 3
    /// A page of messages ends early once it shows this much.
    static let pageBytes = 256 << 10

    private struct Shard: Sendable {
        let id: ShardID
        let owner: NodeID?
        let keyCount: Int
        let inboxes: [ClusterName: Inbox]
        /// The states of jobs that are not converted yet. The applier would have to copy those of other kinds.
        let oldJobs: [ClusterName: StoredState]
    }

    /// Sorted by their stored names.
    package private(set) var kinds: [KindReport] = []
    /// The number of inboxes, set-aside messages and jobs that the scan has read.
    package private(set) var size = 0
    private let cluster: ActorCluster
    private let readAt: ActorClock.Instant
    /// Ascending by id.
    private var setAside: [(actor: ActorKey, item: InboxItem)] = []
    /// Ascending by key. A job's key is unique among all kinds.
    private var failingJobs: [(record: JobRecord, state: JobFailureReport.State)] = []

    /// Throws what `DurableDirectory` throws.
    package init(of cluster: ActorCluster, timeout: Duration) async throws {
        self.cluster = cluster
        readAt = cluster.system.clock.now
        let (shards, jobs, servers) = try await cluster.durableActors.read(timeout) {
            [replica = cluster.replica] table in
            let ownership = replica.view.content.ownership
            let shards = table.shards.map { id, content in
                Shard(
                    id: id,
                    owner: ownership.membership(epoch: table.map[id].owner)?.server,
                    keyCount: content.states.count,
                    inboxes: content.inboxes,
                    oldJobs: id.kind.isKindOfJob ? content.states : [:]
                )
            }
            let servers = Set(table.map.kinds.keys).union(table.jobs.kinds.keys).map {
                ($0, (owners: table.owners(of: $0, ownership), runners: table.runners(of: $0, ownership)))
            }
            return (shards, table.jobs.records, Dictionary(uniqueKeysWithValues: servers))
        }
        var reports: [ClusterName: KindReport] = [:]
        for (name, (owners, _)) in servers {
            let counts = Dictionary(owners.map { ($0.rawValue, 1) }, uniquingKeysWith: +).sorted { $0.key < $1.key }
            reports[name, default: KindReport(name)].shares = counts.map { .init(server: $0.key, shards: $0.value) }
        }
        for shard in shards { scan(shard, into: &reports[shard.id.kind, default: KindReport(shard.id.kind)]) }
        for (id, records) in jobs {
            scan(records, among: servers[id.kind]?.runners ?? [], into: &reports[id.kind, default: KindReport(id.kind)])
        }
        for name in reports.keys {
            let indexes = cluster.replica.view.reads.reports(of: name)
            if !indexes.isEmpty { reports[name]?.indexes = indexes }
        }
        for (name, findings) in try await cluster.currentTypeFindings(timeout: timeout) {
            reports[name]?.typeFindings = findings.map(TypeFindingReport.init)
        }
        kinds = reports.sorted { $0.key < $1.key }.map(\.value)
        setAside.sort { $0.item.id < $1.item.id }
        failingJobs.sort { $0.record.job.id.key < $1.record.job.id.key }
    }

    private mutating func scan(
        _ jobs: [ClusterName: JobRecord],
        among runners: [ServerProcess],
        into report: inout KindReport
    ) {
        size += jobs.count
        report.keys += jobs.count
        for record in jobs.values {
            if record.isFinished { report.waiting += 1 }
            if let server = record.claim?.holder.server.rawValue,
                let index = report.shares.firstIndex(where: { $0.server == server })
            {
                report.shares[index].keys += 1
            }
            recordIfFailing(record, among: runners, in: &report)
        }
    }

    private mutating func recordIfFailing(
        _ record: JobRecord,
        among runners: [ServerProcess],
        in report: inout KindReport
    ) {
        let state = record.phase(among: runners)
        let keepsFailing = state != .finished && record.failures + UInt64(record.losses.count) >= Self.failingAfter
        guard keepsFailing || state == .paused || state == .unreadable else { return }
        report.failingJobs += 1
        failingJobs.append((record, state))
    }

    private mutating func scan(_ shard: Shard, into report: inout KindReport) {
        size += shard.inboxes.count + shard.oldJobs.count
        report.keys += shard.keyCount
        if let index = report.shares.firstIndex(where: { $0.server == shard.owner?.rawValue }) {
            report.shares[index].keys += shard.keyCount
        }
        for (key, inbox) in shard.inboxes {
            report.waiting += inbox.mail.count
            report.timers += inbox.timers.count
            let unresolved = inbox.unresolved
            report.setAside += unresolved.count
            size += unresolved.count
            for item in unresolved { setAside.append((ActorKey(kind: shard.id.kind, key: key), item)) }
        }
        for (key, state) in shard.oldJobs {
            let record = OldJob.record(ActorKey(kind: shard.id.kind, key: key), state, nil, number: 0, at: 0)
            if let record { recordIfFailing(record, among: [], in: &report) }
        }
    }

    /// Rounded to milliseconds.
    package var ageSeconds: Double {
        (readAt.duration(to: cluster.system.clock.now) / .milliseconds(1)).rounded() / 1000
    }

    package func setAsideMessages(after id: UInt64, limit: Int, readable: ActorRef<ReadableJSON.Message>) async
        -> ReportPage<MessageReport>
    {
        let rest = setAside.drop { $0.item.id <= id }
        var reader = ValueReader(readable)
        let rows = await Self.reports(rest.prefix(limit), in: cluster, &reader)
        return ReportPage(
            rows: rows,
            total: setAside.count,
            next: rows.count < rest.count ? rows.last?.id.description : nil,
            ageSeconds: ageSeconds
        )
    }

    package func failingJobs(after key: String, limit: Int) -> ReportPage<JobFailureReport> {
        let rest = failingJobs.drop { !key.utf8.lexicographicallyPrecedes($0.record.job.id.key.bytes) }
        let now = cluster.replica.view.logTime
        let rows = rest.prefix(limit).map { record, state in
            let job = record.job
            let due: Microseconds? =
                if case .delayed(let time) = record.state { time } else { state == .waiting ? now : nil }
            var error = String(decoding: record.lastError, as: UTF8.self)
            if error.isEmpty { error = "the server of an attempt has failed" }
            if state == .paused, record.end != nil { error = "the job " + JobRecord.messageFailureText }
            return JobFailureReport(
                kind: KindName(job.id.kind).name,
                key: job.id.key.text,
                starterKind: job.starter.kind.text,
                starterKey: job.starter.key.text,
                attempts: Int(record.attempts),
                failures: Int(record.failures),
                error: error,
                runsOn: record.claim?.holder.server.rawValue,
                dueInSeconds: due.map { Self.seconds(from: now, to: $0) },
                isCancelled: record.isCancelled,
                state: state
            )
        }
        return ReportPage(
            rows: rows,
            total: failingJobs.count,
            next: rows.count < rest.count ? rows.last?.key : nil,
            ageSeconds: ageSeconds
        )
    }

    /// Reads one key, with the part of its inbox that follows `cursor`.
    package static func key(
        _ key: String,
        of kind: KindName,
        in cluster: ActorCluster,
        after cursor: InboxCursor?,
        limit: Int,
        readable: ActorRef<ReadableJSON.Message>,
        timeout: Duration
    ) async throws -> KeyReport {
        let actor = try ActorKey(kind: kind.stored(), key: key)
        let found = try await KeySituation(actor, jobLimit: limit, in: cluster.durableActors, timeout: timeout)
        let rest = found.items.filter { item in cursor.map { $0 < InboxCursor(item) } != false }
        var reader = ValueReader(readable)
        var state: (json: String, isTyped: Bool)?
        if let stored = found.state { state = await reader.state(stored, of: actor.kind) }
        if let job = found.job { state = await reader.job(job, among: found.runners, time: found.time) }
        let revised = found.job?.json(among: found.runners, time: found.time).utf8.map { $0 } ?? found.state?.bytes
        let rows = await reports(rest.prefix(limit).map { (actor: actor, item: $0) }[...], in: cluster, &reader)
        let next = rows.count < rest.count ? rest.prefix(rows.count).last.map { InboxCursor($0).text } : nil
        var report = KeyReport(
            kind: kind.name,
            isJob: kind.isJob,
            key: key,
            owner: found.owner?.rawValue,
            stateJSON: state?.json,
            isTyped: state?.isTyped ?? false,
            revision: revised.map {
                var digest = FNV1a()
                digest.add($0)
                return String(digest.value, radix: 16)
            },
            inbox: ReportPage(rows: rows, total: found.inbox.count, next: next)
        )
        found.complete(&report)
        return report
    }

    private static func reports(
        _ items: ArraySlice<(actor: ActorKey, item: InboxItem)>,
        in cluster: ActorCluster,
        _ reader: inout ValueReader
    ) async
        -> [MessageReport]
    {
        let now = cluster.replica.view.logTime
        var rows = [MessageReport]()
        var shownBytes = 0
        for (actor, item) in items where shownBytes < pageBytes {
            let isShown = item.message.count <= shownMessageBytes
            let isSetAside = !item.reason.isEmpty
            shownBytes += item.reason.count + (isShown ? item.message.count : 0)
            rows.append(
                MessageReport(
                    id: item.id,
                    kind: KindName(actor.kind).name,
                    isJob: actor.kind.isKindOfJob,
                    key: actor.key.text,
                    place: isSetAside ? .setAside : item.timer == nil ? .waiting : .timer,
                    messageJSON: isShown ? await reader.message(item, to: actor.kind) : nil,
                    bytes: item.message.count,
                    timer: item.timer?.text,
                    dueInSeconds: isSetAside || item.due == 0 ? nil : seconds(from: now, to: item.due),
                    intervalSeconds: item.interval == 0 ? nil : seconds(from: 0, to: item.interval),
                    failures: isSetAside ? nil : item.failures,
                    reason: isSetAside ? String(decoding: item.reason, as: UTF8.self) : nil
                )
            )
        }
        return rows
    }

    /// Rounded to milliseconds.
    static func seconds(from start: Microseconds, to end: Microseconds) -> Double {
        (Double(end.wholeMilliseconds) - Double(start.wholeMilliseconds)) / 1000
    }
}

extension KindReport {
    fileprivate init(_ kind: ClusterName) { self.init(name: KindName(kind).name, isJob: kind.isKindOfJob) }
}
