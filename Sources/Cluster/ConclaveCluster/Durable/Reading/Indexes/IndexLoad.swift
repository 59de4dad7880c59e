import ConclaveClusterState

/// What an index keeps while its builder sorts the entries of the stored states outside the lock. A pure value.
///
/// The index collects all other insertions and removals here. It then takes the sorted set as its entries, and applies
/// the collected changes a few at a time.
///
/// Invariant: the index's entries are the builder's, without `removed`, and with `added`.
struct IndexLoad: Sendable {
    /// The shard whose pending states the builder is reading.
    var shard: Int?
    /// The keys of that shard that have changed meanwhile.
    var changedKeys = Set<ClusterName>()
    /// The size of the entries that the builder holds.
    var sorterBytes = 0
    private var added: PackedSet
    private var removed = PackedSet()
    /// Whether the index has the builder's entries. From then on, `added` and `removed` only shrink.
    private var isInstalled = false

    /// - Parameter entries: those that the index has already.
    init(_ entries: PackedSet) { added = entries }

    var memoryBytes: Int { sorterBytes + added.memoryBytes + removed.memoryBytes }

    mutating func insert(_ entry: SortKey, into entries: inout PackedSet) {
        guard !removed.take(entry) else { return }
        if isInstalled { entries.insert(entry) } else { added.insert(entry) }
    }

    mutating func remove(_ entry: SortKey, from entries: inout PackedSet) {
        guard !added.take(entry) else { return }
        if isInstalled { entries.remove(entry) } else { removed.insert(entry) }
    }

    mutating func install(_ sorted: PackedSet, as entries: inout PackedSet) {
        entries = sorted
        sorterBytes = 0
        isInstalled = true
    }

    /// Applies at most `limit` removals and `limit` additions to the installed entries. Returns whether more remain.
    mutating func catchUp(_ entries: inout PackedSet, limit: Int) -> Bool {
        for entry in removed.takeFirst(limit) { entries.remove(entry) }
        for entry in added.takeFirst(limit) { entries.insert(entry) }
        return added.count + removed.count > 0
    }
}

extension PackedSet {
    /// Removes a key, and returns whether the set had it.
    fileprivate mutating func take(_ key: SortKey) -> Bool {
        let before = count
        remove(key)
        return count < before
    }

    fileprivate mutating func takeFirst(_ limit: Int) -> [SortKey] {
        var keys: [SortKey] = []
        forEach(in: SortRange()) { bytes in
            keys.append(SortKey(bytes: Array(bytes)))
            return keys.count < limit
        }
        for key in keys { remove(key) }
        return keys
    }
}
