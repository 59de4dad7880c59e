/// Counts the memory that one dictionary of each shard leaves to a copy of the table. Not replicated.
///
/// After a copy, the first change of a shard counts its dictionary, and the first change of a key counts its value.
struct SharedValues: Sendable {
    /// The keys that have changed since the latest copy; nil without a copy. A hash takes a third of a key's memory.
    private var changed: [ShardID: Set<Int>]?
    /// A changed value may still share its elements, such as messages. These are the bytes of those that remain.
    var elementBytes: [ActorKey: Int] = [:]
    /// See `CopyCounting.replacedBytes`.
    var replacedBytes = 0

    var isShared: Bool { changed != nil }

    mutating func setShared(_ isShared: Bool) {
        changed = isShared ? [:] : nil
        elementBytes = [:]
    }

    /// Call this before a key is added, changed or removed. Returns whether that is its first change.
    @discardableResult
    mutating func release(_ actor: ActorKey, bytes: Int, shardBytes: Int) -> Bool {
        guard isShared else { return false }
        if changed?[actor.shard] == nil { replacedBytes += shardBytes }
        guard changed?[actor.shard, default: []].insert(actor.key.hashValue).inserted == true else { return false }
        replacedBytes += bytes
        return true
    }

    /// Call this after elements were removed from a released value.
    mutating func releaseElements(of actor: ActorKey, bytes: Int) {
        guard bytes > 0, let sharedBytes = elementBytes[actor] else { return }
        replacedBytes += min(bytes, sharedBytes)
        elementBytes[actor] = bytes < sharedBytes ? sharedBytes - bytes : nil
    }

    /// What `release` would count for these keys.
    func sharedBytes(of actors: Set<ActorKey>, _ bytes: (ActorKey) -> Int, shardBytes: (ShardID) -> Int) -> Int {
        guard let changed else { return 0 }
        let shards = Set(actors.map(\.shard)).reduce(0) { changed[$1] == nil ? $0 + shardBytes($1) : $0 }
        return actors.reduce(shards) { changed[$1.shard]?.contains($1.key.hashValue) == true ? $0 : $0 + bytes($1) }
    }
}
