import ConclaveClusterState

// The first pass over all states of a kind. See `IndexLoad`.
extension IndexBuilder {
    /// The maximum size of the entries that the builder makes between two checks of the memory limit.
    private static let sliceBytes = 64 << 10
    /// What a state that stays pending counts toward a slice.
    private static let otherStateBytes = 128
    private static let mergedEntries = 2048
    /// From here on, a state is entered by itself. So the index sees each key that nears its limit.
    private static let manyEntries = ReadLimit.entries / 2

    /// Call this after `beginLoad`. Ends early if the index is reset or discarded. Returns false if the server stops.
    func load() async -> Bool {
        let sorter = EntrySorter()
        for shard in 0..<ShardID.count {
            guard let states = step({ $0.beginLoading(shard) }) else { return true }
            guard !states.isEmpty else { continue }
            guard let rest = await load(states, into: sorter) else { return true }
            guard await enter(rest, in: shard) else { return false }
        }
        while sorter.merge(limit: Self.mergedEntries) {
            guard step({ _ in }) != nil else { return true }
            await Task.yield()
        }
        step { $0.install(sorter.takeSet()) }
        while step({ $0.catchUp(limit: Self.sliceEntries) }) == true { await Task.yield() }
        return true
    }

    /// Gives the entries of a shard's plain states to the sorter. Returns the other states, or nil if the load is over.
    ///
    /// The order of the states differs in each process. A simulation still repeats, because the calls of `step` and
    /// the yields depend only on the sum of all work.
    private func load(_ states: [ClusterName: StoredState], into sorter: EntrySorter) async
        -> [ClusterName: StoredState]?
    {
        let fields = definition.converter.fields
        var rest: [ClusterName: StoredState] = [:]
        var entry = SortKey()
        var hasRepeatedKeys = false
        var checkedBytes = sorter.addedBytes
        for (key, state) in states {
            if state.version == definition.converter.version,
                definition.makeOnlyEntry(of: (key, state), fields: fields, in: &entry)
            {
                sorter.add(entry)
            } else if case .success(let entries)? = definition.plainListing(of: (key, state))?.entries,
                entries.count < Self.manyEntries
            {
                for entry in entries { sorter.add(entry) }
                if entries.count > 1 { hasRepeatedKeys = true }
            } else {
                rest[key] = state
            }
            while sorter.addedBytes + Self.otherStateBytes * rest.count >= checkedBytes + Self.sliceBytes {
                checkedBytes += Self.sliceBytes
                guard step({ $0.recordSorter(bytes: checkedBytes) }) != nil else { return nil }
                await Task.yield()
            }
        }
        await Task.yield()
        return step { index in
            index.recordSorter(bytes: sorter.addedBytes)
            index.endLoading(states, except: rest, hasRepeatedKeys: hasRepeatedKeys)
            return rest
        }
    }

    @discardableResult
    private func step<Value: Sendable>(_ change: (inout StateIndex) -> Value) -> Value? {
        access.replica.view.reads.continueLoad(of: number, change)
    }
}
