import ConclaveClusterState

/// Reads the states of a kind that have a lower version, in the order of their shards and keys.
struct OlderStates {
    typealias Found = (actor: ActorKey, state: StoredState)

    /// What a state costs besides its bytes.
    private static let overheadBytes = 64

    private var reader: ShardReader
    private let version: UInt64
    private let after: ActorKey?
    private var held: [Found] = []
    private var hasReadAll = false

    init(
        of kind: ClusterName,
        below version: UInt64,
        after: ActorKey? = nil,
        in directory: DurableDirectory,
        timeout: Duration
    ) {
        reader = ShardReader(kind, from: after?.shard.index ?? 0, onlyStates: true, in: directory, timeout: timeout)
        self.version = version
        self.after = after
    }

    /// Whether each state was removed. Call `peek` first.
    var isEmpty: Bool { hasReadAll && held.isEmpty }

    /// The next states, up to the one that reaches a limit. After an error, a further call repeats the reading.
    mutating func peek(count: Int = .max, bytes: Int) async throws -> [Found] {
        var taken = 0
        var size = 0
        while true {
            while taken < min(count, held.count), size < bytes {
                size += Self.overheadBytes + held[taken].state.bytes.count
                taken += 1
            }
            guard taken == held.count, !hasReadAll else { return Array(held.prefix(taken)) }
            if let shard = try await reader.next() { hold(shard) } else { hasReadAll = true }
        }
    }

    mutating func removeFirst(_ count: Int) { held.removeFirst(count) }

    private mutating func hold(_ shard: KeyedParts) {
        let last = after?.shard == shard.id ? after?.key : nil
        var older: [Found] = []
        for (key, state) in shard.states where state.version < version && last.map({ $0 < key }) != false {
            older.append((ActorKey(key, in: shard.id), state))
        }
        held += older.sorted { $0.actor.key < $1.actor.key }
    }
}
