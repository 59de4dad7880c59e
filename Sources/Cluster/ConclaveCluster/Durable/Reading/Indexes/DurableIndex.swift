/// Finds durable actors by their stored fields: see ``ActorCluster/index(_:by:)`` and <doc:ReadsAndIndexes>.
///
///     let page = try await byCustomer.find("ann", descending: true, limit: 20)
///
/// An answer shows the committed states of one moment within its call. So it includes each turn and repair that was
/// acknowledged before. Only keys with stored state are found.
///
/// | error | when |
/// |---|---|
/// | `ClusterError` with `invalid` | a value does not fit its field, or a position is not of this index |
/// | `limit` | the query or the index exceeds a limit |
/// | `incompatible` | this build cannot use a state that may belong to the answer, or decodes it to other values |
/// | `timeout` | the index is still being built, or an awaited send is not handled |
/// | `noMajority`, `stopped` | this server reaches no majority; it has stopped |
/// | `CancellationError` | the task is cancelled |
public struct DurableIndex<Actor: DurableBehavior>: Sendable {
    /// A part of an answer, from one moment.
    public struct Page {
        /// The actors, in the order of the indexed fields, and then of their keys.
        public let entries: [DurableDirectory.Entry<Actor>]
        /// Pass this as `after` for the next page, on any server. Nil if no key follows.
        ///
        /// It has only digits and letters. It reveals the key and the indexed values of the last entry.
        public let end: String?
    }

    private struct Rows: Sendable {
        var rows: [(entry: SortKey, actor: ActorKey, state: StoredState)]
        let time: LogTime
        let recorded: Set<UInt64>
        /// Replaces `rows` if the walk is too long for the lock. The states are by shard.
        var unwalked: (entries: PackedSet, states: [[ClusterName: StoredState]])?
    }

    let directory: DurableDirectory
    let number: Int
    let definition: IndexDefinition

    /// One page of the actors whose first fields equal `values`, and whose next field is within the bounds.
    ///
    /// Over all pages, a key whose indexed fields do not change appears exactly once. The calling task decodes.
    ///
    /// - Parameters:
    ///   - values: one for each of the first fields, or none. `nil` finds a nil or an empty collection.
    ///   - from: the lowest value of the next field. A range never includes nil.
    ///   - above: like `from`, but without that value.
    ///   - through: the highest value of the next field.
    ///   - below: like `through`, but without that value.
    ///   - descending: whether the highest values come first.
    ///   - limit: 1 to 1,000 keys.
    ///   - after: the ``Page/end`` of the previous page of the same query.
    ///   - awaitingSends: whether to wait first for the sends that turns have committed to this kind.
    ///   - timeout: of the whole call.
    /// - Returns: the page.
    /// - Throws: see ``DurableIndex``.
    nonisolated(nonsending) public func find(
        _ values: (any Encodable & Sendable)?...,
        from: (any Encodable & Sendable)? = nil,
        above: (any Encodable & Sendable)? = nil,
        through: (any Encodable & Sendable)? = nil,
        below: (any Encodable & Sendable)? = nil,
        descending: Bool = false,
        limit: Int = 100,
        after: String? = nil,
        awaitingSends: Bool = false,
        timeout: Duration = .seconds(10)
    ) async throws -> Page {
        guard (1...ReadLimit.keys).contains(limit) else {
            throw ClusterError(.limit, "a page has 1 to \(ReadLimit.keys) keys, not \(limit)")
        }
        let position = try after.map { try definition.position($0) }
        let kind = definition.kind
        // One more than fits, to learn whether a key follows.
        func page(_ entries: PackedSet, _ range: SortRange) -> [SortKey] {
            entries.page(of: range, descending: descending, after: position, limit: limit + 1)
        }
        let query = query(values, [from, above, through, below])
        let moment = try await query.run(awaitingSends: awaitingSends, timeout: timeout) { table, index, range in
            let listed = index.entries.page(
                of: range,
                descending: descending,
                after: position,
                limit: limit + 1,
                skippingAtMost: ReadLimit.skippedEntries
            )
            let rows = (listed ?? []).compactMap { entry in
                let actor = ActorKey(kind: kind, key: entry.listedKey)
                return table.state(of: actor).map { (entry: entry, actor: actor, state: $0) }
            }
            let recorded = table.map.kinds[kind]?.fields[index.definition.converter.version]
            var found = Rows(rows: rows, time: table.time, recorded: recorded ?? [])
            if listed == nil {
                let states = (0..<ShardID.count).map { table.shards[ShardID(kind: kind, index: $0)]?.states ?? [:] }
                found.unwalked = (index.entries.covering(range), states)
            }
            return found
        }
        var found = moment.found
        if let (entries, states) = found.unwalked {
            found.rows = page(entries, moment.range).compactMap { entry in
                let actor = ActorKey(kind: kind, key: entry.listedKey)
                return states[actor.shard.index][actor.key].map { (entry, actor, $0) }
            }
        }
        if !moment.pending.isEmpty {
            let states = Dictionary(uniqueKeysWithValues: moment.pending.map { ($0.key, $0.state) })
            found.rows += page(moment.lateEntries, moment.range).compactMap { entry in
                states[entry.listedKey].map { (entry, ActorKey(kind: kind, key: entry.listedKey), $0) }
            }
            found.rows.sort { descending ? $0.entry > $1.entry : $0.entry < $1.entry }
        }
        let entries = try found.rows.prefix(limit).map { listed, actor, state in
            let entry = try DurableDirectory.Entry<Actor>(state, of: actor, recorded: found.recorded, time: found.time)
            try definition.confirm(listed, of: (actor.key, state), decoded: entry.state)
            return entry
        }
        let end = found.rows.count > limit ? definition.text(ofPosition: found.rows[limit - 1].entry) : nil
        return Page(entries: entries, end: end)
    }

    /// How many keys all pages of the same `find` would have, at one moment.
    public func count(
        _ values: (any Encodable & Sendable)?...,
        from: (any Encodable & Sendable)? = nil,
        above: (any Encodable & Sendable)? = nil,
        through: (any Encodable & Sendable)? = nil,
        below: (any Encodable & Sendable)? = nil,
        awaitingSends: Bool = false,
        timeout: Duration = .seconds(10)
    ) async throws -> Int {
        let query = query(values, [from, above, through, below])
        let moment = try await query.run(awaitingSends: awaitingSends, timeout: timeout) { _, index, range in
            (index.entries.covering(range), index.hasRepeatedKeys)
        }
        let (entries, hasRepeatedKeys) = moment.found
        let entered = hasRepeatedKeys ? entries.keyCount(in: moment.range) : entries.count(in: moment.range)
        return entered + moment.lateEntries.keyCount(in: moment.range)
    }

    private func query(_ values: [IndexQuery.Value], _ bounds: [IndexQuery.Value]) -> IndexQuery {
        let bounds = Array(zip([SortRange.Relation.atLeast, .above, .atMost, .below], bounds))
        return IndexQuery(directory: directory, number: number, definition: definition, values: values, bounds: bounds)
    }
}

extension DurableIndex.Page: Sendable where Actor: Sendable {}
