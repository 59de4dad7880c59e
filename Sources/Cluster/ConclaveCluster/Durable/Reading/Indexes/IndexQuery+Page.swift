import ConclaveClusterState

/// One page of a query, before its states are decoded.
struct StoredPage: Sendable {
    typealias Row = (entry: SortKey, actor: ActorKey, state: StoredState)

    fileprivate(set) var rows: [Row]
    /// The last entry, if another key follows.
    fileprivate(set) var end: SortKey?
    /// The keys that have no entries, so that they may belong to any page.
    fileprivate(set) var unlisted: [ClusterName: ClusterError] = [:]
    let selection: IndexSelection
    fileprivate let definition: IndexDefinition
    fileprivate let time: LogTime
    fileprivate let replica: LocalReplica

    /// Runs the program's code.
    func decoded<Actor: DurableBehavior>(_ row: Row) throws -> DurableDirectory.Entry<Actor> {
        let entry = try DurableDirectory.Entry<Actor>(row.state, of: row.actor, in: replica, time: time)
        try definition.confirm(row.entry, of: (row.actor.key, row.state), decoded: entry.state)
        return entry
    }
}

extension IndexQuery {
    private struct Taken: Sendable {
        var page: StoredPage
        /// Replaces the rows if the walk is too long for the lock.
        var unwalked: (entries: PackedSet, states: StatesByShard)?
    }

    func page(descending: Bool, after position: SortKey?, limit: Int) async throws -> StoredPage {
        let kind = definition.kind
        let replica = directory.access.replica
        @Sendable func rows(
            of entries: PackedSet,
            _ selection: IndexSelection,
            skippingAtMost skipLimit: Int = .max,
            state: (ActorKey) -> StoredState?
        ) -> [StoredPage.Row]? {
            // One more than fits, to learn whether a key follows.
            selection.page(
                of: entries,
                descending: descending,
                after: position,
                limit: limit + 1,
                skippingAtMost: skipLimit
            )?
            .compactMap { entry -> StoredPage.Row? in
                let actor = ActorKey(kind: kind, key: entry.listedKey)
                return state(actor).map { (entry, actor, $0) }
            }
        }
        let moment = try await run { table, index, selection -> Taken in
            let found = rows(of: index.entries, selection, skippingAtMost: ReadLimit.skippedEntries) {
                table.state(of: $0)
            }
            let page = StoredPage(
                rows: found ?? [],
                selection: selection,
                definition: index.definition,
                time: table.time,
                replica: replica
            )
            guard found == nil else { return Taken(page: page) }
            return Taken(page: page, unwalked: (index.entries.covering(selection.span), StatesByShard(kind, in: table)))
        }
        var page = moment.found.page
        page.unlisted = moment.unlisted
        if let (entries, states) = moment.found.unwalked {
            page.rows = rows(of: entries, moment.selection) { states[$0] } ?? []
        }
        if !moment.pending.isEmpty {
            page.rows += rows(of: moment.lateEntries, moment.selection) { moment.pending[$0.key] } ?? []
            page.rows.sort { descending ? $0.entry > $1.entry : $0.entry < $1.entry }
        }
        if page.rows.count > limit {
            page.rows.removeSubrange(limit...)
            page.end = page.rows.last?.entry
        }
        return page
    }
}

/// The states of one kind at one moment. While it is kept, the applier copies each shard that it changes, once.
struct StatesByShard: Sendable {
    private let shards: [[ClusterName: StoredState]]

    init(_ kind: ClusterName, in table: DurableTable) {
        shards = (0..<ShardID.count).map { table.shards[ShardID(kind: kind, index: $0)]?.states ?? [:] }
    }

    subscript(actor: ActorKey) -> StoredState? { shards[actor.shard.index][actor.key] }
}
