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
        for path in index.definition.paths {
            let fitting = conditions.filter {
                $0.path.steps == path.steps && $0.field.type.isKnown && !$0.isNegated
                    && !$0.readsStoredForm && $0.forms.first == $0.forms.last
                    && $0.forms.first.map { IndexEntry.admits($0.upperBound) } == true
            }
            if let equal = fitting.first(where: { $0.relation == .equal && $0.field.type != .date }) {
                prefix.bytes += equal.forms[0].lowerBound.bytes
                continue
            }
            // Different elements of a collection may meet different conditions.
            for condition in fitting.prefix(index.hasRepeatedKeys ? 1 : .max) {
                range.narrow(to: SortRange(condition.relation, condition.forms[0]))
            }
            break
        }
        return prefix.bytes.isEmpty && range == SortRange() ? nil : range.following(prefix)
    }
}
