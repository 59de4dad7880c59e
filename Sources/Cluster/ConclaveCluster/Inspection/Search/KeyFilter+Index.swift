import ConclaveClusterState

extension KeyFilter {
    /// The states that may match, by shard. Nil unless an index narrows them to `limit`.
    func candidates(in table: DurableTable, _ indexes: [StateIndex], of kind: ClusterName, limit: Int)
        -> [Int: [ClusterName: StoredState]]?
    {
        let usable = indexes.filter { $0.definition.kind == kind && $0.isReady && $0.unlisted.isEmpty }
        let choices = usable.compactMap { index in
            range(in: index).map { (index: index, range: $0, count: index.entries.count(in: $0)) }
        }
        guard let best = choices.min(by: { $0.count < $1.count }), best.count <= limit else { return nil }
        var shards = best.index.pending
        best.index.entries.forEach(in: best.range) { bytes in
            let actor = ActorKey(kind: kind, key: IndexEntry(bytes: bytes).key)
            shards[actor.shard.index, default: [:]][actor.key] = table.state(of: actor)
            return true
        }
        return shards
    }

    /// A range with an entry of each matching key. Nil if no condition fits the first field.
    private func range(in index: StateIndex) -> SortRange? {
        var prefix = SortKey()
        var range = SortRange()
        let paths = index.definition.paths
        // Such conditions may be met by different elements, whose values are in no common entry.
        let repeatsField = Set(conditions.map(\.path.digest)).count < conditions.count
        for (number, path) in paths.enumerated() {
            if repeatsField, index.hasRepeatedKeys, paths[..<number].contains(where: { $0.topName == path.topName }) {
                break
            }
            let fitting = conditions.filter { $0.path.steps == path.steps }.compactMap(\.indexedValues)
            if let equal = fitting.first(where: { $0.relation == .equal && $0.keys.lowerBound == $0.keys.upperBound }) {
                prefix.bytes += equal.keys.lowerBound.bytes
                continue
            }
            // Different elements of a collection may meet different conditions.
            for (relation, keys) in fitting.prefix(index.hasRepeatedKeys ? 1 : .max) {
                range.narrow(to: SortRange(relation, keys))
            }
            break
        }
        return prefix.bytes.isEmpty && range == SortRange() ? nil : range.following(prefix)
    }
}

extension StateCondition {
    /// Its relation, and a range with all stored values that count as equal. Nil if an index cannot help.
    fileprivate var indexedValues: (relation: SortRange.Relation, keys: ClosedRange<SortKey>)? {
        guard field.type.isKnown, !isNegated, !readsStoredForm, let first = forms.first, let last = forms.last,
            first == last || field.type == .decimal, IndexEntry.admits(last.upperBound)
        else { return nil }
        return (relation, first.lowerBound...last.upperBound)
    }
}
