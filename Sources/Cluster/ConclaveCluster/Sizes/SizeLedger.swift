import ConclaveClusterState
import ConclaveRaft

/// The largest keys of one server's replica, and all that nears a limit. A pure value.
struct SizeLedger: Sendable {
    /// The sizes that are read at each review.
    struct Totals {
        var stateBytes = 0
        var stateLimitBytes: Int?
        var stuck = StuckInboxes.Report()
        var stuckLimitBytes: Int?
        var kinds = 0
        var names = 0
        var singletons = 0
        var jobLimitBytes = JobLimit.bytes
        var indexes: [IndexSize] = []
        var indexLimitBytes: Int?
    }

    struct Line: Sendable {
        let isWarning: Bool
        let text: String
        var fields: [String: String] = [:]
    }

    private struct Watch: Sendable {
        var crossings = Crossings<ClusterName>()
        var limit = 0
        var detail = ""
    }

    /// The subject of the limits that concern no key.
    private static let whole = ClusterName(bytes: "all".utf8)!
    private static let peakLimit = 3 * DurableLimit.kinds

    /// The largest key of each kind.
    private(set) var largest: [ClusterName: SizedKey] = [:]
    /// Only of the limits that something has neared since the start.
    private var watches: [GrowthLimit: Watch] = [:]
    /// The highest size of each part of each kind of job, among `JobTable.largeRecords`.
    private var peaks: [GrowthLimit: Int] = [:]

    /// Whether a warning waits, because its limit has had too many.
    var hasDue: Bool { watches.values.contains { $0.crossings.hasDue } }

    /// One for each limit that something is near now.
    var warnings: [String] {
        watches.filter { !$0.key.isOfJob && !$0.value.crossings.amounts.isEmpty }.sorted { $0.key < $1.key }
            .map { $0.key.warning($0.value.crossings.all, limit: $0.value.limit, detail: $0.value.detail) }
    }

    // MARK: Changes of the table

    mutating func follow(_ changes: TableSizes.Changes) {
        for (kind, key) in changes.largest { largest[kind] = key }
        for (actor, bytes) in changes.states {
            follow(.state(kind: actor.kind), actor.key, bytes, of: DurableLimit.stateBytes)
        }
        for (actor, count) in changes.inboxes {
            follow(.inbox(kind: actor.kind), actor.key, count, of: DurableLimit.inboxItems)
        }
        for record in changes.jobs {
            let kind = record.job.id.kind
            recordPeak(.job(kind: kind), record.job.stored.bytes.count)
            recordPeak(.checkpoint(kind: kind), StoredCheckpoint(record.checkpoint).bytes.count)
            recordPeak(.jobResult(kind: kind), record.outcomeBytes)
        }
    }

    /// Follows a table from a snapshot. A key that is still near its limit gets no second warning.
    mutating func replace(with changes: TableSizes.Changes) {
        largest = [:]
        for (limit, watch) in watches {
            switch limit {
            case .state(let kind): forget(limit, of: watch) { changes.states[ActorKey(kind: kind, key: $0)] == nil }
            case .inbox(let kind): forget(limit, of: watch) { changes.inboxes[ActorKey(kind: kind, key: $0)] == nil }
            default: break
            }
        }
        follow(changes)
    }

    // MARK: Reviews

    /// Returns what to log.
    mutating func review(_ totals: Totals, at now: Nanoseconds) -> [Line] {
        if let limit = totals.stateLimitBytes { follow(.allState, Self.whole, totals.stateBytes, of: limit) }
        if let limit = totals.stuckLimitBytes {
            let largest = totals.stuck.bytes > limit / 2 ? totals.stuck.largest : nil
            follow(.stuckInboxes, Self.whole, totals.stuck.bytes, of: limit, detail: largest ?? "")
        }
        follow(.kinds, Self.whole, totals.kinds, of: DurableLimit.kinds)
        follow(.names, Self.whole, totals.names, of: ClusterState.nameLimit)
        follow(.singletons, Self.whole, totals.singletons, of: ClusterState.singletonLimit)
        for (limit, bytes) in peaks {
            let limitBytes = if case .checkpoint = limit { JobLimit.checkpointBytes } else { totals.jobLimitBytes }
            follow(limit, Self.whole, bytes, of: limitBytes)
        }
        var lines = follow(totals.indexes, limitBytes: totals.indexLimitBytes)
        for limit in watches.compactMap({ $0.value.crossings.hasDue ? $0.key : nil }).sorted() {
            guard let uses = watches[limit]?.crossings.takeDue(at: now.count), !uses.isEmpty, let watch = watches[limit]
            else { continue }
            let text = limit.warning(uses, limit: watch.limit, detail: watch.detail)
            lines.append(Line(isWarning: true, text: text, fields: limit.fields(uses)))
        }
        return lines
    }

    /// Returns a line for each index that works again.
    private mutating func follow(_ indexes: [IndexSize], limitBytes: Int?) -> [Line] {
        var lines: [Line] = []
        for (number, index) in indexes.enumerated() {
            let wasDiscarded = isNear(.discardedIndex(number))
            switch index.phase {
            case .declared, .building: break
            case .tooLarge:
                // The next index that must give way gets its own warning.
                if !wasDiscarded { follow(.indexMemory, Self.whole, 0, of: limitBytes ?? .max) }
                follow(.discardedIndex(number), Self.whole, 1, of: 1, detail: index.refusal ?? "")
                follow(.incompleteIndex(number), Self.whole, 0, of: 1)
                followEntries(of: index, number: number)
            case .built:
                if wasDiscarded { lines.append(Line(isWarning: false, text: "\(index.definition) fits again")) }
                follow(.discardedIndex(number), Self.whole, 0, of: 1)
                let refusals = index.refusal == nil ? 0 : 1
                follow(.incompleteIndex(number), Self.whole, refusals, of: 1, detail: index.refusal ?? "")
                followEntries(of: index, number: number)
            }
        }
        if let limitBytes, let largest = indexes.max(by: { $0.bytes < $1.bytes }) {
            let bytes = indexes.reduce(0) { $0 + $1.bytes }
            follow(.indexMemory, Self.whole, bytes, of: limitBytes, detail: "\(largest.definition)")
        }
        return lines
    }

    private mutating func followEntries(of index: IndexSize, number: Int) {
        let limit = GrowthLimit.indexEntries(index: number)
        if let watch = watches[limit] { forget(limit, of: watch) { index.entryCounts[$0] == nil } }
        for (key, count) in index.entryCounts {
            follow(limit, key, count, of: ReadLimit.entries, detail: "\(index.definition)")
        }
    }

    private func isNear(_ limit: GrowthLimit) -> Bool { watches[limit]?.crossings.amounts.isEmpty == false }

    private mutating func recordPeak(_ limit: GrowthLimit, _ bytes: Int) {
        guard bytes > peaks[limit] ?? 0, peaks[limit] != nil || peaks.count < Self.peakLimit else { return }
        peaks[limit] = bytes
    }

    private mutating func forget(_ limit: GrowthLimit, of watch: Watch, where isGone: (ClusterName) -> Bool) {
        for key in watch.crossings.amounts.keys where isGone(key) { follow(limit, key, 0, of: watch.limit) }
    }

    private mutating func follow(
        _ limit: GrowthLimit,
        _ subject: ClusterName,
        _ amount: Int,
        of most: Int,
        detail: @autoclosure () -> String = ""
    ) {
        guard Crossings<ClusterName>.isNear(amount, limit: most) || isNear(limit) else { return }
        var watch = watches.removeValue(forKey: limit) ?? Watch()
        watch.crossings.follow(subject, amount: amount, limit: most)
        watch.limit = most
        if amount > 0 { watch.detail = detail() }
        watches[limit] = watch
    }
}
