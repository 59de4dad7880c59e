import Conclave

/// Enters the pending states of one index, in slices. It works outside the applier, so turns continue.
struct IndexBuilder: Sendable {
    private static let sliceKeys = 128

    let number: Int
    let definition: IndexDefinition
    let parts: ClusterParts

    /// Ends when nothing is pending.
    func run() async {
        let reads = parts.replicaView.reads
        while let (shard, states) = reads.takePendingShard(of: number) {
            do {
                // Sorted, so that a simulation repeats.
                let (plain, others) = await split(states.sorted { $0.key < $1.key }.map { ($0.key, $0.value) })
                await enter(plain, in: shard)
                let outcomes = try await definition.converter.convert(others, for: .indexes, parts)
                await enter(
                    zip(others, outcomes).lazy.map { ($0, definition.listing(of: $0, converted: $1)) },
                    in: shard
                )
            } catch {
                guard !parts.isStopped else { return }
                parts.log(.warning, "\(definition) cannot decode older states, and tries again: \(error)")
                guard (try? await parts.system.clock.sleep(for: .nanoseconds(parts.times.lease))) != nil else { return }
                reads.restartPass(of: number)
            }
        }
    }

    private func split(_ states: [KeyedState]) async -> ([(KeyedState, IndexDefinition.Listing)], [KeyedState]) {
        var plain: [(KeyedState, IndexDefinition.Listing)] = []
        var others: [KeyedState] = []
        for (position, found) in states.enumerated() {
            if let listing = definition.plainListing(of: found) {
                plain.append((found, listing))
            } else {
                others.append(found)
            }
            if (position + 1).isMultiple(of: Self.sliceKeys) { await Task.yield() }
        }
        return (plain, others)
    }

    private func enter(_ listings: some Sequence<(KeyedState, IndexDefinition.Listing)>, in shard: Int) async {
        var slice: [(KeyedState, IndexDefinition.Listing)] = []
        for listing in listings {
            slice.append(listing)
            guard slice.count == Self.sliceKeys else { continue }
            parts.replicaView.reads.enter(exchange(&slice, with: []), in: shard, of: number)
            await Task.yield()
        }
        if !slice.isEmpty { parts.replicaView.reads.enter(slice, in: shard, of: number) }
    }
}
