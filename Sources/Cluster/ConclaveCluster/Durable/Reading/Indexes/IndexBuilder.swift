import Conclave
import ConclaveClusterState

/// Enters the pending states of one index, in slices. It works outside the applier, so turns continue.
struct IndexBuilder: Sendable {
    /// A slice ends with the state that reaches this many entries. The memory limit is checked after each slice.
    static let sliceEntries = 128

    let number: Int
    let definition: IndexDefinition
    let access: ReadAccess

    /// Ends when nothing is pending.
    func run() async {
        let reads = access.replica.view.reads
        while true {
            while reads.beginLoad(of: number) { guard await load() else { return } }
            guard let (shard, states) = reads.takePendingShard(of: number) else { return }
            guard await enter(states, in: shard) else { return }
        }
    }

    /// Enters states one by one. Returns false if the server stops.
    func enter(_ states: [ClusterName: StoredState], in shard: Int) async -> Bool {
        guard !states.isEmpty else { return true }
        do {
            // Sorted, so that a simulation repeats.
            let sorted: [KeyedState] = states.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
            let others = await enter(sorted, in: shard) { definition.plainListing(of: sorted[$0]) }
            let outcomes = try await definition.converter.convert(others, for: .indexes, access)
            _ = await enter(others, in: shard) { definition.listing(of: others[$0], converted: outcomes[$0]) }
        } catch {
            guard !access.localStatus.isStopped else { return false }
            access.local.log(.warning, "\(definition) cannot decode older states, and tries again: \(error)")
            guard (try? await access.local.system.clock.sleep(for: .nanoseconds(access.local.times.lease))) != nil
            else {
                return false
            }
            access.replica.view.reads.restartPass(of: number)
        }
        return true
    }

    /// Returns the states that have no listing.
    private func enter(_ states: [KeyedState], in shard: Int, listing: (_ position: Int) -> IndexDefinition.Listing?)
        async -> [KeyedState]
    {
        var others: [KeyedState] = []
        var slice: [(KeyedState, IndexDefinition.Listing)] = []
        var entryCount = 0
        for (position, found) in states.enumerated() {
            let listed = listing(position)
            if let listed { slice.append((found, listed)) } else { others.append(found) }
            entryCount += (try? listed?.entries.get().count) ?? 1
            guard entryCount >= Self.sliceEntries else { continue }
            access.replica.view.reads.enter(exchange(&slice, with: []), in: shard, of: number)
            entryCount = 0
            await Task.yield()
        }
        if !slice.isEmpty { access.replica.view.reads.enter(slice, in: shard, of: number) }
        return others
    }
}
