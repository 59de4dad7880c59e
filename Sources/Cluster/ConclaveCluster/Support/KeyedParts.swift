import ConclaveClusterState

/// One shard without its request ids, which the applier would otherwise have to copy too.
struct KeyedParts: Sendable {
    let id: ShardID
    let states: [ClusterName: StoredState]
    private(set) var inboxes: [ClusterName: Inbox] = [:]
    private var jobs: [ClusterName: JobRecord] = [:]

    init(_ id: ShardID, in table: DurableTable, onlyStates: Bool = false) {
        self.id = id
        states = table.shards[id]?.states ?? [:]
        guard !onlyStates else { return }
        inboxes = table.shards[id]?.inboxes ?? [:]
        jobs = table.jobs.records[id] ?? [:]
    }

    init(_ id: ShardID, states: [ClusterName: StoredState]) {
        self.id = id
        self.states = states
    }

    /// An upper bound on the number of `keys`.
    var count: Int { states.count + inboxes.count + jobs.count }

    var keys: [ClusterName] { Array(states.keys) + inboxes.keys.filter { states[$0] == nil } + Array(jobs.keys) }
}
