import ConclaveClusterState

/// One index of one server. A value that runs no code of the program.
///
/// Invariant, while it is building or built: each state of the kind is pending, or unlisted, or has its entries.
struct StateIndex: Sendable {
    enum Phase: Equatable {
        /// It has not seen the table yet.
        case declared
        case building
        /// Only states that have arrived since then are pending.
        case built
        /// It has discarded its entries, when the kind had this many keys.
        case tooLarge(keyCount: Int)
    }

    let definition: IndexDefinition
    private(set) var phase = Phase.declared
    private(set) var entries = PackedSet()
    /// The states that wait for the builder, by shard. At first these are the table's own dictionaries.
    private(set) var pending: [Int: [ClusterName: StoredState]] = [:]
    /// The states that cannot have entries. All queries fail while there is one.
    private(set) var unlisted: [ClusterName: ClusterError] = [:]
    /// The entry counts of the keys that have at least half of `ReadLimit.entries`.
    private(set) var entryCounts: [ClusterName: Int] = [:]
    /// Whether a key has had several entries.
    private(set) var hasRepeatedKeys = false
    /// The entries that do not follow from the stored fields. By shard, because a table grows under the applier's lock.
    private var converted: [Int: [ClusterName: [SortKey]]] = [:]
    /// The size of `converted` and `unlisted`.
    private var otherBytes = 0
    private var keyCount = 0
    private var nextShard = 0
    /// Only while it is building. `entries` is incomplete meanwhile, so only `insert` and `remove` may change it.
    private var load: IndexLoad?
    private var hasBegunLoad = false

    init(_ definition: IndexDefinition) { self.definition = definition }

    var memoryBytes: Int { entries.memoryBytes + otherBytes + (load?.memoryBytes ?? 0) }

    var pendingCount: Int { pending.values.reduce(0) { $0 + $1.count } }

    var pendingStates: [KeyedState] { pending.values.flatMap { $0.map { ($0.key, $0.value) } } }

    /// Starts the build if that is due. An index that was too large tries again once a tenth of the keys have gone.
    mutating func start(with table: DurableTable) {
        switch phase {
        case .building, .built: return
        case .tooLarge(let count) where 10 * keyCount >= 9 * count: return
        case .declared, .tooLarge: self = StateIndex(definition)
        }
        for index in 0..<ShardID.count {
            let states = table.shards[ShardID(kind: definition.kind, index: index)]?.states ?? [:]
            if !states.isEmpty { pending[index] = states }
        }
        keyCount = pendingCount
        phase = pending.isEmpty ? .built : .building
    }

    mutating func apply(_ change: DurableTable.Replacement) {
        keyCount += (change.new == nil ? 0 : 1) - (change.old == nil ? 0 : 1)
        guard phase == .building || phase == .built else { return }
        let key = change.actor.key
        let shard = change.actor.shard.index
        if change.new == nil { recordEntries(0, of: key) }
        if load?.shard == shard { load?.changedKeys.insert(key) }
        if let old = change.old, !removePending(key, in: shard), !removeRemembered(key) {
            if let new = change.new, definition.haveEqualFields(old, new) { return }
            for entry in (try? definition.storedEntries(of: (key, old)).get()) ?? [] { remove(entry) }
        }
        if let new = change.new {
            if let listing = definition.plainListing(of: (key, new)) {
                add(listing, for: key)
            } else {
                pending[shard, default: [:]][key] = new
            }
        }
    }

    /// Takes the builder's result, unless the state has changed meanwhile.
    mutating func enter(_ listing: IndexDefinition.Listing, of found: KeyedState, in shard: Int) {
        guard pending[shard]?[found.key] == found.state, removePending(found.key, in: shard) else { return }
        add(listing, for: found.key)
    }

    /// The builder takes the shards in turn. After its first pass, the index is built.
    mutating func nextPendingShard() -> (shard: Int, states: [ClusterName: StoredState])? {
        let later = pending.keys.filter { $0 >= nextShard }.min()
        if later == nil, phase == .building { phase = .built }
        guard let shard = later ?? pending.keys.min() else { return nil }
        nextShard = shard + 1
        return (shard, pending[shard] ?? [:])
    }

    /// The builder has not finished its shard.
    mutating func restartPass() { nextShard = 0 }

    mutating func discardAsTooLarge() {
        let count = keyCount
        self = StateIndex(definition)
        keyCount = count
        phase = .tooLarge(keyCount: count)
    }

    private mutating func add(_ listing: IndexDefinition.Listing, for key: ClusterName) {
        recordEntries((try? listing.entries.get().count) ?? 0, of: key)
        switch listing.entries {
        case .success(let new):
            for entry in new { insert(entry) }
            if new.count > 1 { hasRepeatedKeys = true }
            guard !listing.isDerivable else { return }
            converted[shard(of: key), default: [:]][key] = new
            otherBytes += Self.memoryBytes(of: new, for: key)
        case .failure(let error):
            unlisted[key] = error
            otherBytes += Self.memoryBytes(of: error, for: key)
        }
    }

    private mutating func recordEntries(_ count: Int, of key: ClusterName) {
        let isMany = count >= ReadLimit.entries / 2
        if isMany || !entryCounts.isEmpty { entryCounts[key] = isMany ? count : nil }
    }

    private mutating func removePending(_ key: ClusterName, in shard: Int) -> Bool {
        guard !pending.isEmpty, pending[shard]?.removeValue(forKey: key) != nil else { return false }
        if pending[shard]?.isEmpty == true { pending[shard] = nil }
        return true
    }

    private mutating func removeRemembered(_ key: ClusterName) -> Bool {
        guard otherBytes > 0 else { return false }
        if let error = unlisted.removeValue(forKey: key) {
            otherBytes -= Self.memoryBytes(of: error, for: key)
            unlisted.shrinkIfSparse()
            return true
        }
        let shard = shard(of: key)
        guard let old = converted[shard]?.removeValue(forKey: key) else { return false }
        for entry in old { remove(entry) }
        otherBytes -= Self.memoryBytes(of: old, for: key)
        converted[shard]?.shrinkIfSparse()
        return true
    }

    private func shard(of key: ClusterName) -> Int { ActorKey(kind: definition.kind, key: key).shard.index }

    private static func memoryBytes(of entries: [SortKey], for key: ClusterName) -> Int {
        let list = MemoryCost.slot([SortKey].self, for: key) + MemoryCost.array(8 * entries.count)
        return entries.reduce(list) { $0 + MemoryCost.array($1.bytes.count) }
    }

    private static func memoryBytes(of error: ClusterError, for key: ClusterName) -> Int {
        MemoryCost.slot(ClusterError.self, for: key) + MemoryCost.array(error.description.utf8.count)
    }
}

// The steps of a load, in their order.
extension StateIndex {
    var isLoading: Bool { load != nil }

    /// Returns false unless a load is due.
    mutating func beginLoad() -> Bool {
        guard phase == .building, !exchange(&hasBegunLoad, with: true) else { return false }
        load = IndexLoad(exchange(&entries, with: PackedSet()))
        return true
    }

    /// Returns the pending states of a shard.
    mutating func beginLoading(_ shard: Int) -> [ClusterName: StoredState] {
        load?.shard = pending[shard] == nil ? nil : shard
        return pending[shard] ?? [:]
    }

    mutating func recordSorter(bytes: Int) { load?.sorterBytes = bytes }

    /// The builder has the entries of the shard's `states`, except for those of `rest`, which stay pending.
    mutating func endLoading(
        _ states: [ClusterName: StoredState],
        except rest: [ClusterName: StoredState],
        hasRepeatedKeys: Bool
    ) {
        guard let shard = load?.shard, let changedKeys = load?.changedKeys else { return }
        load?.shard = nil
        load?.changedKeys = []
        var rest = rest
        for key in changedKeys.sorted() {
            if let outdated = states[key], rest[key] == nil {
                for entry in (try? definition.storedEntries(of: (key, outdated)).get()) ?? [] { remove(entry) }
            }
            rest[key] = pending[shard]?[key]
        }
        pending[shard] = rest.isEmpty ? nil : rest
        if hasRepeatedKeys { self.hasRepeatedKeys = true }
    }

    mutating func install(_ sorted: PackedSet) { load?.install(sorted, as: &entries) }

    /// Applies a slice of the changes that have arrived during the load. Returns false once that has ended the load.
    mutating func catchUp(limit: Int) -> Bool {
        if load?.catchUp(&entries, limit: limit) == false { load = nil }
        return isLoading
    }

    private mutating func insert(_ entry: SortKey) {
        if isLoading { load?.insert(entry, into: &entries) } else { entries.insert(entry) }
    }

    private mutating func remove(_ entry: SortKey) {
        if isLoading { load?.remove(entry, from: &entries) } else { entries.remove(entry) }
    }
}

extension PackedSet {
    /// The entries of the first `limit` keys of a range that come after `position`.
    ///
    /// Nil if more than `skipLimit` entries on the way repeat a key.
    func page(
        of range: SortRange,
        descending: Bool,
        after position: SortKey?,
        limit: Int,
        skippingAtMost skipLimit: Int
    ) -> [SortKey]? {
        var skipped = 0
        var rest = range
        if let position = position?.place {
            if descending { rest.upper = min(rest.upper, position) } else { rest.lower = max(rest.lower, position.end) }
        }
        var page: [SortKey] = []
        forEach(in: rest, descending: descending) { bytes in
            if IndexEntry(bytes: bytes).isFirst(in: range) {
                page.append(SortKey(bytes: Array(bytes)))
            } else {
                skipped += 1
            }
            return page.count < limit && skipped <= skipLimit
        }
        return skipped <= skipLimit ? page : nil
    }
}

extension SortKey {
    /// The actor's key in an entry of an index.
    var listedKey: ClusterName { bytes.withUnsafeBytes { IndexEntry(bytes: $0).key } }

    /// The values and the actor's key of an entry, without the rest, which changes with the key's other entries.
    ///
    /// The bytes may be those of a forged position.
    var place: SortKey {
        let length = bytes.suffix(2).reduce(0) { $0 << 8 | Int($1) }
        return bytes.dropFirst(length).firstIndex(of: 0).map { SortKey(bytes: Array(bytes[...$0])) } ?? self
    }
}
