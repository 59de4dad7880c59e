/// All pairs, including those whose deadline has passed, with their index of deadlines and their memory count.
///
/// It is split into shards by hash, so that only one shard grows at a time. A single table would block the server for
/// about 100 ms at a million keys. Copying takes time proportional to the number of shards. Each shard is then copied
/// on its next change.
struct Keyspace: Sendable {
    /// The result of a lookup. `slot` is valid until the next insertion or removal.
    struct Place {
        fileprivate let hash: UInt64
        fileprivate var slot: PairTable.Slot?

        fileprivate var shard: Int { Int(truncatingIfNeeded: hash >> (64 - Keyspace.shardBits)) }

        var isOccupied: Bool { slot != nil }
    }

    static let shardBits: UInt64 = 10
    private var shards = [PairTable](repeating: PairTable(), count: 1 << shardBits)
    private(set) var deadlines = DeadlineIndex()
    private(set) var count = 0
    private var recordBytes = 0
    private var tableBytes = 0

    /// Estimated bytes of pairs and deadlines. Equal on all servers.
    var dataBytes: Int { recordBytes + deadlines.memoryBytes }

    /// Includes the tables. Varies between servers, so no write's result may depend on it.
    var memoryBytes: Int { dataBytes + tableBytes }

    func find(_ key: Bytes) -> Place { key.withUnsafeBytes { find($0) } }

    func find(_ key: UnsafeRawBufferPointer) -> Place {
        var place = Place(hash: Self.hash(key))
        place.slot = shards[place.shard].find(key, hash: place.hash)
        return place
    }

    /// Swift's hash has a new seed in each process, so clients cannot choose colliding keys. Only the order of pairs
    /// depends on it, never the result of a write.
    static func hash(_ key: UnsafeRawBufferPointer) -> UInt64 {
        var hasher = Hasher()
        hasher.combine(bytes: key)
        return UInt64(truncatingIfNeeded: hasher.finalize())
    }

    /// The most keys to prefetch at a time. The memory of many more would not stay in the cache.
    static let prefetchedKeys = 256

    /// Loads the memory of lookups that are about to follow into the processor's cache.
    ///
    /// A lookup waits for several cache misses, one after the other. In this short loop, those of many keys overlap.
    func prefetch(_ hashes: [UInt64]) {
        var sum = 0
        for hash in hashes { sum &+= shards[Place(hash: hash).shard].touch(hash: hash) }
        Self.keep(sum)
    }

    /// Keeps the optimizer from removing the loads that lead to a number.
    @inline(never) @_optimize(none) private static func keep(_ number: Int) {}

    subscript(place: Place) -> PairRecord? { place.slot.map { shards[place.shard][$0] } }

    /// Adds a pair at a place that is not occupied.
    mutating func insert(_ record: PairRecord, at place: Place) {
        if let deadline = record.deadline { deadlines.insert(.init(deadline: deadline, key: Array(record.key))) }
        recordBytes += record.memoryBytes
        tableBytes -= shards[place.shard].memoryBytes
        shards[place.shard].insert(record, hash: place.hash)
        tableBytes += shards[place.shard].memoryBytes
        count += 1
    }

    mutating func change(at place: Place, _ body: (inout PairRecord) -> Void) {
        guard let slot = place.slot else { preconditionFailure("a change of a missing pair") }
        func change(_ record: inout PairRecord) -> (growth: Int, old: Int64?, new: Int64?) {
            let bytes = record.memoryBytes
            let deadline = record.deadline
            body(&record)
            return (record.memoryBytes - bytes, deadline, record.deadline)
        }
        let (growth, old, new) = change(&shards[place.shard][slot])
        recordBytes += growth
        guard old != new else { return }
        let key = Array(shards[place.shard][slot].key)
        if let old { deadlines.remove(.init(deadline: old, key: key)) }
        if let new { deadlines.insert(.init(deadline: new, key: key)) }
    }

    mutating func remove(at place: Place) -> PairRecord? {
        guard let slot = place.slot else { return nil }
        let record = shards[place.shard][slot]
        if let deadline = record.deadline { deadlines.remove(.init(deadline: deadline, key: Array(record.key))) }
        recordBytes -= record.memoryBytes
        shards[place.shard].remove(slot)
        count -= 1
        return record
    }
}

// MARK: - Iteration

extension Keyspace {
    /// A cursor has 53 bits, so that JavaScript can hold it: the mark, the shard, then the position in the shard.
    private static let positionBits: UInt64 = 24
    private static let markShift = positionBits + shardBits
    /// Identifies the order of pairs in this process. Never 0.
    private static let mark = max(1, UInt64(truncatingIfNeeded: 0.hashValue) >> (64 - 53 + markShift))

    /// Visits every pair. The order differs between processes.
    func forEachInNoOrder(_ body: (PairRecord) throws -> Void) rethrows {
        for shard in shards { try shard.forEachInNoOrder(body) }
    }

    /// Whether `scan` can continue there. The pairs of another process have another order.
    static func knows(cursor: UInt64) -> Bool { cursor == 0 || cursor >> markShift == mark }

    /// Visits about `count` pairs from a known cursor. Returns the next cursor, or 0 at the end.
    func scan(from cursor: UInt64, count: Int, _ body: (PairRecord) -> Void) -> UInt64 {
        var shard = Int(cursor >> Self.positionBits) % shards.count
        var position = Int(cursor % (1 << Self.positionBits))
        var pairs = 0
        // Tables do not shrink, so the number of empty slots to visit needs a limit too.
        for _ in 0..<(10 * count + 2 * shards.count) {
            position = shards[shard].scan(position) {
                pairs += 1
                body($0)
            }
            if position == 0 { shard += 1 }
            if shard == shards.count || pairs == self.count { return 0 }
            if pairs >= count { break }
        }
        return Self.mark << Self.markShift | UInt64(shard) << Self.positionBits | UInt64(position)
    }

    func randomRecord(where isWanted: (PairRecord) -> Bool) -> PairRecord? {
        guard count > 0 else { return nil }
        var rank = Int.random(in: 0..<count)
        var start = 0
        while rank >= shards[start].count {
            rank -= shards[start].count
            start += 1
        }
        for offset in shards.indices {
            if let record = shards[(start + offset) % shards.count].randomRecord(where: isWanted) { return record }
        }
        return nil
    }
}
