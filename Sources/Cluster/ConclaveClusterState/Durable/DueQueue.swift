/// Ordered by the time, and then by the value.
@usableFromInline
package struct Timed<Value: Comparable & Sendable>: Comparable, Sendable {
    @usableFromInline package let time: Microseconds
    @usableFromInline package let value: Value

    @inlinable
    package init(time: Microseconds, value: Value) {
        self.time = time
        self.value = value
    }

    @inlinable package static func == (a: Self, b: Self) -> Bool { a.time == b.time && a.value == b.value }

    @inlinable
    package static func < (a: Self, b: Self) -> Bool { a.time == b.time ? a.value < b.value : a.time < b.time }
}

/// The earliest time at which each actor needs attention. A pure value: equal times are ordered by key.
///
/// Each shard has its own collections. So an entry needs no kind, and no collection is large.
package struct DueQueue: Sendable {
    private struct Shard {
        var times: [ClusterName: Microseconds] = [:]
        var order = SortedSet<Timed<ClusterName>>()

        /// Returns the shard's earliest time before and after the change.
        mutating func set(_ key: ClusterName, to time: Microseconds?) -> (old: Microseconds?, new: Microseconds?) {
            let earliest = order.first?.time
            if let old = exchange(&times[key], with: time) { order.remove(Timed(time: old, value: key)) }
            if let time { order.insert(Timed(time: time, value: key)) } else { times.shrinkIfSparse() }
            return (earliest, order.first?.time)
        }
    }

    private var shards: [ShardID: Shard] = [:]
    /// The earliest time of each shard that has one.
    private var earliest = SortedSet<Timed<ShardID>>()

    package init() {}

    /// What one actor takes in a queue.
    static func memoryBytes(of key: ClusterName) -> Int {
        MemoryCost.slot(Microseconds.self, for: key) + MemoryCost.element(Timed<ClusterName>.self)
    }

    /// No actor is due before this time.
    package var next: Microseconds? { earliest.first?.time }

    /// The actor that is due at `next`.
    var first: ActorKey? {
        guard let shard = earliest.first?.value, let key = shards[shard]?.order.first?.value else { return nil }
        return ActorKey(key, in: shard)
    }

    /// In no order. Some may be empty by now.
    var usedShards: some Sequence<ShardID> { shards.keys }

    package func times(in shard: ShardID) -> [ClusterName: Microseconds] { shards[shard]?.times ?? [:] }

    /// Does nothing if the actor already has an earlier time.
    package mutating func add(_ actor: ActorKey, at time: Microseconds) {
        if time < shards[actor.shard]?.times[actor.key] ?? .max { set(actor, to: time) }
    }

    package mutating func remove(_ actor: ActorKey) {
        if shards[actor.shard]?.times[actor.key] != nil { set(actor, to: nil) }
    }

    package mutating func removeAll(in shard: ShardID) {
        guard let time = shards.removeValue(forKey: shard)?.order.first?.time else { return }
        earliest.remove(Timed(time: time, value: shard))
    }

    package mutating func takeDue(at now: Microseconds) -> ActorKey? {
        guard let next, next <= now, let actor = first else { return nil }
        set(actor, to: nil)
        return actor
    }

    private mutating func set(_ actor: ActorKey, to time: Microseconds?) {
        let (old, new) = shards[actor.shard, default: Shard()].set(actor.key, to: time)
        guard old != new else { return }
        if let old { earliest.remove(Timed(time: old, value: actor.shard)) }
        if let new { earliest.insert(Timed(time: new, value: actor.shard)) }
    }
}
