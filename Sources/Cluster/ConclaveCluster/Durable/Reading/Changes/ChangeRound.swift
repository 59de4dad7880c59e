import ConclaveClusterState
import ConclaveCollections

/// All that a reader lacks at one moment. A value.
///
/// A reader finishes its round before it looks at the table again. So it reaches a current page, however fast the kind
/// changes.
///
/// A round usually comes from `Feed.recent`. If the reader has no position, or one that is older than that list, it
/// takes references to the kind's shards. It scans and sorts them in its own task, so the table needs no sorted list of
/// all keys.
struct ChangeRound: Sendable {
    /// What a reader takes from the table while the applier waits.
    enum Source: Sendable {
        /// Ascending.
        case recent([KeyChange])
        /// The table's own dictionaries. The applier copies each that it changes before the reader has released it.
        case shards([(states: [ClusterName: StoredState], deletions: [ClusterName: Microseconds])])

        init(_ feed: Feed, of kind: ClusterName, after position: ChangePosition?, in table: DurableTable) {
            if let position, position.lacksOnlyChanges(after: feed.recentAfter) {
                self = .recent(feed.recent.elements { position.hasPassed($0.place) }.filter(position.lacks))
            } else {
                let deletions = position == nil ? nil : feed.deletions
                let shards = ShardID.all(of: kind)
                self = .shards(shards.map { (table.shards[$0]?.states ?? [:], deletions?.times(in: $0) ?? [:]) })
            }
        }
    }

    /// A scan yields after the shard that reaches this many keys.
    private static let sliceKeys = 4096

    /// Invariant: none is empty, each is descending, and their last changes are descending.
    private var runs: [[KeyChange]] = []
    private(set) var count = 0

    init(_ source: consuming Source, after position: ChangePosition?) async throws {
        switch consume source {
        case .recent(let changes):
            count = changes.count
            insert(changes.reversed())
        case .shards(var shards):
            var visited = 0
            while let (states, deletions) = shards.popLast() {
                var run: [KeyChange] = []
                func add(_ key: ClusterName, _ state: StoredState?, at stamp: Microseconds) {
                    let change = KeyChange(place: Timed(time: stamp, value: key), state: state)
                    if position?.lacks(change) != false { run.append(change) }
                }
                for (key, state) in states { add(key, state, at: state.turnAt) }
                for (key, stamp) in deletions { add(key, nil, at: stamp) }
                run.sort(by: >)
                count += run.count
                insert(run)
                visited += states.count + deletions.count
                guard visited >= Self.sliceKeys else { continue }
                visited = 0
                try Task.checkCancellation()
                await Task.yield()
            }
        }
    }

    /// Removes the first changes. Empty only if the round is.
    mutating func takePage(_ limits: FeedLimits) -> [KeyChange] {
        var page: [KeyChange] = []
        var bytes = 0
        while page.count < limits.pageChanges, bytes < FeedLimits.pageBytes, let change = takeFirst() {
            bytes += change.state?.bytes.count ?? 0
            page.append(change)
        }
        return page
    }

    /// Removes the changes up to that of the key with this hash. `start` has its stamp and its first bytes.
    /// Does nothing if that key has changed again.
    mutating func skip(throughKeyWithHash hash: UInt64, from start: Timed<ClusterName>) {
        let prefix = start.value.bytes
        var rest = self
        while let place = rest.takeFirst()?.place, place.time == start.time, place.value.bytes.starts(with: prefix) {
            if place.value.bytes.revision == hash { return self = rest }
        }
    }

    private mutating func takeFirst() -> KeyChange? {
        guard var run = runs.popLast() else { return nil }
        let change = run.removeLast()
        insert(run)
        count -= 1
        return change
    }

    private mutating func insert(_ run: [KeyChange]) {
        guard let next = run.last else { return }
        runs.insert(run, at: runs.indices.partitioningIndex { next >= runs[$0][runs[$0].count - 1] })
    }
}
