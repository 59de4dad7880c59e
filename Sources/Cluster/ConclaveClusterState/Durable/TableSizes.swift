/// What the table knows of its largest contents. A pure value. It is not stored, and no command depends on it.
///
/// The status names the largest key of each kind, and should not read all states for that. So each shard has its
/// `LargestStates`. A shard is read again only if all of those have shrunk or gone, and it may still hold the kind's
/// largest key.
package struct TableSizes: Sendable {
    /// What has changed since the machine last took it.
    package struct Changes: Sendable {
        /// The largest key of each kind. Nil once it has no state.
        package var largest: [(kind: ClusterName, key: SizedKey?)] = []
        /// The new sizes of the states and inboxes that have or had half of their limit.
        package var states: [ActorKey: Int] = [:]
        package var inboxes: [ActorKey: Int] = [:]
        /// See `JobTable.largeRecords`.
        package var jobs: [JobRecord] = []

        package init() {}

        var isEmpty: Bool { largest.isEmpty && states.isEmpty && inboxes.isEmpty && jobs.isEmpty }
    }

    private struct Kind: Sendable {
        let name: ClusterName
        var shards = Array(repeating: LargestStates(), count: ShardID.count)
        /// Right unless `needsSearch`.
        var largest: SizedKey?
        /// Whether the largest state has shrunk or gone.
        var needsSearch = false
        var hasChanged = false

        /// Returns true at the first change since the last `settle`.
        mutating func follow(_ actor: ActorKey, from old: Int?, to new: Int?) -> Bool {
            let index = actor.shard.index
            guard shards[index].follow(actor.key, from: old, to: new) else { return false }
            if let first = shards[index].first, largest.map({ first > $0 }) ?? true {
                largest = first
            } else if largest?.key == actor.key {
                needsSearch = true
            } else {
                return false
            }
            defer { hasChanged = true }
            return !hasChanged
        }

        mutating func settle(states: (_ shard: Int) -> [ClusterName: StoredState]) {
            hasChanged = false
            guard needsSearch else { return }
            needsSearch = false
            largest = nil
            for shard in shards { consider(shard.first) }
            for index in shards.indices where shards[index].needsRefill(above: largest) {
                shards[index].refill(from: states(index))
                consider(shards[index].first)
            }
        }

        private mutating func consider(_ key: SizedKey?) {
            if let key { largest = max(key, largest ?? key) }
        }
    }

    /// Sorted by name. A dictionary would hash the name for each state of a snapshot.
    private var kinds: [Kind] = []
    private var changedKinds: [ClusterName] = []
    fileprivate var changes = Changes()

    /// The sizes are nil for a key without state.
    mutating func followState(of actor: ActorKey, from old: Int?, to new: Int?) {
        guard old != new, !actor.kind.isKindOfJob else { return }
        let index = place(of: actor.kind)
        if index == kinds.count || kinds[index].name != actor.kind { kinds.insert(Kind(name: actor.kind), at: index) }
        if kinds[index].follow(actor, from: old, to: new) { changedKinds.append(actor.kind) }
        if max(old ?? 0, new ?? 0) >= DurableLimit.stateBytes / 2 { changes.states[actor] = new ?? 0 }
    }

    mutating func followInbox(of actor: ActorKey, from old: Int, to new: Int) {
        if max(old, new) >= DurableLimit.inboxItems / 2 { changes.inboxes[actor] = new }
    }

    fileprivate var hasChanges: Bool { !changedKinds.isEmpty || !changes.isEmpty }

    /// Finds the largest key of each kind that has changed.
    fileprivate mutating func settle(_ contents: [ShardID: DurableTable.Content]) {
        for name in changedKinds {
            let index = place(of: name)
            kinds[index].settle { contents[ShardID(kind: name, index: $0)]?.states ?? [:] }
            let largest = kinds[index].largest
            changes.largest.append((name, largest))
            if largest == nil { kinds.remove(at: index) }
        }
        changedKinds.removeAll(keepingCapacity: true)
    }

    private func place(of kind: ClusterName) -> Int { kinds.indices.partitioningIndex { kinds[$0].name >= kind } }
}

extension DurableTable {
    /// Call this after each batch and each restore. Nil if nothing has changed.
    package mutating func takeSizeChanges() -> TableSizes.Changes? {
        guard sizes.hasChanges || !jobs.largeRecords.isEmpty else { return nil }
        sizes.settle(shards)
        var changes = sizes.changes
        changes.jobs = jobs.largeRecords
        sizes.changes = TableSizes.Changes()
        jobs.largeRecords = []
        return changes
    }
}

extension JobRecord {
    /// The size of the message for its starter. 0 until it has finished.
    package var outcomeBytes: Int { if case .finished(let message) = state { message.count } else { 0 } }

    /// False if no part of it can be near its limit, whatever the limit of messages is.
    var isLarge: Bool { max(job.stored.bytes.count, checkpoint.count, outcomeBytes) >= JobLimit.checkpointBytes / 2 }
}
