/// The inboxes whose messages pile up, and their memory. A pure value. It is not stored, and no command depends on it.
///
/// An inbox counts if it has messages and is stuck, or has at least 100 set-aside messages. So does each inbox with
/// messages of a kind that no server hosts.
package struct StuckInboxes: Sendable {
    /// What an owner needs to refuse turns.
    package struct Report: Sendable {
        package fileprivate(set) var bytes = 0
        fileprivate var entries = SortedSet<Entry>()
        /// The kinds that no server hosts, with the memory of their inboxes.
        fileprivate var unhosted: [(kind: ClusterName, bytes: Int)] = []

        package init() {}

        /// Names what takes the most memory. It visits all entries.
        package var largest: String? {
            let key = entries.run(after: { _ in false }, count: entries.count).max { $0.bytes < $1.bytes }
            let keys = key.map { [(name: "that of \($0.actor)", bytes: $0.bytes)] } ?? []
            let kinds = unhosted.map { (name: "those of the kind \($0.kind), which no server hosts", bytes: $0.bytes) }
            return (keys + kinds).max { ($0.bytes, $0.name) < ($1.bytes, $1.name) }?.name
        }

        /// Nil for an inbox that does not count, or only because no server hosts its kind.
        package func inbox(of actor: ActorKey) -> (oldestID: UInt64, bytes: Int)? {
            entries.entry(of: actor).map { ($0.oldestID, $0.bytes) }
        }
    }

    fileprivate struct Entry: Comparable {
        let actor: ActorKey
        let oldestID: UInt64
        let bytes: Int

        static func == (a: Self, b: Self) -> Bool { a.actor == b.actor }

        static func < (a: Self, b: Self) -> Bool { a.actor < b.actor }
    }

    /// The memory of one kind's inboxes that have messages, and of those among them that have an entry.
    private struct Sizes: Equatable {
        var all = 0
        var stuck = 0
    }

    package static let setAsideCount = 100

    private var entries = SortedSet<Entry>()
    /// Invariant: none is zero.
    private var kinds: [ClusterName: Sizes] = [:]

    package func report(_ map: ShardMap) -> Report {
        var report = Report()
        report.entries = entries
        for (kind, sizes) in kinds {
            let isHosted = map[ShardID(kind: kind, index: 0)].owner != 0
            report.bytes += isHosted ? sizes.stuck : sizes.all
            if !isHosted { report.unhosted.append((kind, sizes.all)) }
        }
        return report
    }

    /// Call this after each change of an inbox.
    ///
    /// - Parameter oldBytes: the result of `bytes` before the change.
    mutating func follow(_ inbox: Inbox, of actor: ActorKey, oldBytes: Int, at now: Microseconds) {
        let bytes = Self.bytes(of: inbox, actor)
        guard bytes > 0 || oldBytes > 0 else { return }
        var sizes = kinds[actor.kind] ?? Sizes()
        sizes.all += bytes - oldBytes
        if sizes.stuck > 0, let old = entries.entry(of: actor) {
            entries.remove(old)
            sizes.stuck -= old.bytes
        }
        if bytes > 0, inbox.isStuck(at: now) || inbox.setAsideCount >= Self.setAsideCount {
            let oldestID = min(inbox.mail.first?.id ?? .max, inbox.setAside.first?.id ?? .max)
            entries.insert(Entry(actor: actor, oldestID: oldestID, bytes: bytes))
            sizes.stuck += bytes
        }
        kinds[actor.kind] = sizes == Sizes() ? nil : sizes
    }

    /// 0 for an inbox that has only timers.
    static func bytes(of inbox: Inbox, _ actor: ActorKey) -> Int {
        inbox.count > inbox.timerCount ? inbox.memoryBytes(of: actor.key) : 0
    }

    func brokenInvariant(in table: DurableTable) -> String? {
        var recounted: [ClusterName: Sizes] = [:]
        for (shard, content) in table.shards {
            for (key, inbox) in content.inboxes {
                let actor = ActorKey(key, in: shard)
                guard case let bytes = Self.bytes(of: inbox, actor), bytes > 0 else { continue }
                recounted[shard.kind, default: Sizes()].all += bytes
                if entries.entry(of: actor) != nil { recounted[shard.kind]?.stuck += bytes }
            }
        }
        return kinds == recounted ? nil : "the sizes of the stuck inboxes differ from a recount"
    }
}

extension SortedSet<StuckInboxes.Entry> {
    fileprivate func entry(of actor: ActorKey) -> Element? {
        first { $0.actor < actor }.flatMap { $0.actor == actor ? $0 : nil }
    }
}
