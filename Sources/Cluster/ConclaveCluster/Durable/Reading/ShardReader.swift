import ConclaveClusterState

/// Reads the shards of one kind in their order, a few at a time.
///
/// The applier only hands out references to its dictionaries. If a turn changes a shard that the reader holds, the
/// applier copies that shard's index once.
struct ShardReader: Sendable {
    /// What the table said at the latest reading.
    struct Facts: Sendable {
        var time = LogTime()
        var now: Microseconds = 0
        var historyBeganAt: Microseconds = 0
        /// Whether a server has hosted or run the kind, or the table has a key of it.
        var isKnown = false
        /// The digests of the fields that builds of the kind have recorded, by version.
        var fields: [UInt64: Set<UInt64>] = [:]
    }

    /// The states that may match a search, by the index of their shard. Nil if no index fits.
    typealias Narrowing = @Sendable (DurableTable, [StateIndex], _ kind: ClusterName, _ limit: Int) -> Candidates?
    typealias Candidates = [Int: [ClusterName: StoredState]]

    private let directory: DurableDirectory
    private let kind: ClusterName
    private let onlyStates: Bool
    private let timeout: Duration
    private var nextIndex: Int
    /// The next one last.
    private var held: [KeyedParts] = []
    /// A reading ends with the shard that reaches this many keys.
    var batchKeys = 16_384
    /// If it finds candidates, the shards have only those states.
    var narrowing: Narrowing?
    private(set) var facts = Facts()
    /// False only if the cluster has applied no durable command between the last two readings.
    private(set) var isClusterBusy = true

    init(_ kind: ClusterName, from index: Int = 0, onlyStates: Bool, in directory: DurableDirectory, timeout: Duration)
    {
        self.directory = directory
        self.kind = kind
        self.onlyStates = onlyStates
        self.timeout = timeout
        nextIndex = index
    }

    var isAtEnd: Bool { held.isEmpty && nextIndex >= ShardID.count }

    /// The shards of one reading, including empty ones. Runs on the applier.
    static func batch(of kind: ClusterName, from start: Int, keys: Int, _ parts: (ShardID) -> KeyedParts)
        -> [KeyedParts]
    {
        var shards: [KeyedParts] = []
        var count = 0
        for index in start..<ShardID.count where count < keys {
            let shard = parts(ShardID(kind: kind, index: index))
            count += shard.count
            shards.append(shard)
        }
        return shards
    }

    /// Nil after the last shard. After an error, a further call repeats the reading.
    mutating func next() async throws -> KeyedParts? {
        try Task.checkCancellation()
        if held.isEmpty, !isAtEnd { held = try await nextBatch().reversed() }
        return held.popLast()
    }

    /// Makes one reading, and holds none of its shards. A caller uses either this or `next`.
    mutating func nextBatch() async throws -> [KeyedParts] {
        let view = directory.access.replica.view
        let narrowing = narrowing.take()
        let (shards, latest) = try await directory.read(timeout) { [kind, onlyStates, nextIndex, batchKeys] table in
            let candidates = view.reads.attempt { narrowing?($0, $1, kind, batchKeys / 2) }
            let shards = Self.batch(of: kind, from: nextIndex, keys: batchKeys) { id in
                candidates.map { KeyedParts(id, states: $0[id.index] ?? [:]) }
                    ?? KeyedParts(id, in: table, onlyStates: onlyStates)
            }
            let facts = Facts(
                time: table.time,
                now: max(view.logTime, table.time.now),
                historyBeganAt: table.history.beganAt,
                isKnown: shards.contains { $0.count > 0 } || candidates != nil || table.map.kinds[kind] != nil
                    || table.jobs.kinds[kind] != nil,
                fields: table.map.kinds[kind]?.fields ?? [:]
            )
            return (shards, facts)
        }
        // The table's time stands still until its upgrade.
        isClusterBusy = latest.time.now != facts.time.now || latest.time.now == 0
        facts = latest
        nextIndex += shards.count
        return shards
    }
}
