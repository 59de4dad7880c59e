/// One shard of the store: an open-addressing hash table with linear probing.
///
/// The caller passes raw key bytes and their hash. So a lookup allocates nothing, and growing needs no hashing.
struct PairTable: Sendable {
    /// The low half of each pair's hash. 0 marks a free slot. The number of slots is a power of two, or 0.
    private var tags: [UInt32] = []
    /// The pairs. Invariant: `records[i]` is `.none` exactly where `tags[i]` is 0.
    private var records: [PairRecord] = []
    private(set) var count = 0

    /// The size of the table's slots, excluding the pairs' own allocations.
    var memoryBytes: Int { tags.count * (MemoryLayout<UInt32>.stride + MemoryLayout<PairRecord>.stride) }

    /// A slot that holds a pair. Valid until the next insertion or removal.
    struct Slot {
        fileprivate let index: Int
    }

    func find(_ key: UnsafeRawBufferPointer, hash: UInt64) -> Slot? {
        guard count > 0 else { return nil }
        let tag = Self.tag(hash)
        let mask = tags.count - 1
        var index = Int(tag) & mask
        while tags[index] != 0 {
            if tags[index] == tag, records[index].hasKey(key) { return Slot(index: index) }
            index = (index + 1) & mask
        }
        return nil
    }

    /// Reads the slot where `find` starts, and returns a number without meaning. See `Keyspace.prefetch`.
    func touch(hash: UInt64) -> Int {
        guard count > 0 else { return 0 }
        let index = Int(Self.tag(hash)) & (tags.count - 1)
        return Int(tags[index]) &+ records[index].touch()
    }

    subscript(slot: Slot) -> PairRecord {
        _read { yield records[slot.index] }
        _modify { yield &records[slot.index] }
    }

    /// Adds a pair. Its key must not exist yet.
    mutating func insert(_ record: PairRecord, hash: UInt64) {
        // Keeps the table at most three quarters full. Above that, longer probes cost more than memory does.
        if 4 * (count + 1) > 3 * tags.count { grow() }
        place(record, tag: Self.tag(hash))
        count += 1
    }

    /// Removes a pair, then moves later pairs into the gap if that brings them closer to their own slot (Knuth, The Art
    /// of Computer Programming 3, 6.4, algorithm R).
    mutating func remove(_ slot: Slot) {
        let mask = tags.count - 1
        var gap = slot.index
        var index = (gap + 1) & mask
        while tags[index] != 0 {
            let home = Int(tags[index]) & mask
            // A pair may move unless its own slot lies cyclically within (gap, index].
            if (index - home) & mask >= (index - gap) & mask {
                tags[gap] = tags[index]
                records.swapAt(gap, index)
                gap = index
            }
            index = (index + 1) & mask
        }
        tags[gap] = 0
        records[gap] = .none
        count -= 1
    }

    /// Visits every pair. The order differs between processes, so the result must not depend on it.
    func forEachInNoOrder(_ body: (PairRecord) throws -> Void) rethrows {
        for index in tags.indices where tags[index] != 0 { try body(records[index]) }
    }

    /// Visits the pairs whose home slot is `position`, wherever probing has put them. Returns the next position, or 0
    /// after the last one.
    ///
    /// Positions count with their bits reversed, as in Redis. When the table doubles, each slot splits into two that
    /// are neighbours in this order. So growth neither hides a pair nor repeats one.
    func scan(_ position: Int, _ body: (PairRecord) -> Void) -> Int {
        guard count > 0 else { return 0 }
        let mask = tags.count - 1
        let home = position & mask
        var index = home
        while tags[index] != 0 {
            if Int(tags[index]) & mask == home { body(records[index]) }
            index = (index + 1) & mask
        }
        var bit = tags.count / 2
        while home & bit != 0 { bit /= 2 }
        return bit == 0 ? 0 : home & (bit - 1) | bit
    }

    func randomRecord(where isWanted: (PairRecord) -> Bool) -> PairRecord? {
        guard count > 0 else { return nil }
        let start = Int.random(in: tags.indices)
        for offset in tags.indices {
            let index = (start + offset) % tags.count
            if tags[index] != 0, isWanted(records[index]) { return records[index] }
        }
        return nil
    }

    private mutating func grow() {
        let size = max(8, 2 * tags.count)
        var oldTags = [UInt32](repeating: 0, count: size)
        var oldRecords = [PairRecord](repeating: .none, count: size)
        swap(&tags, &oldTags)
        swap(&records, &oldRecords)
        let mask = size - 1
        // Swapping records changes no reference counts. Copying would touch each pair's memory.
        oldRecords.withUnsafeMutableBufferPointer { old in
            records.withUnsafeMutableBufferPointer { records in
                for index in oldTags.indices where oldTags[index] != 0 {
                    var place = Int(oldTags[index]) & mask
                    while tags[place] != 0 { place = (place + 1) & mask }
                    tags[place] = oldTags[index]
                    swap(&records[place], &old[index])
                }
            }
        }
    }

    private mutating func place(_ record: PairRecord, tag: UInt32) {
        let mask = tags.count - 1
        var index = Int(tag) & mask
        while tags[index] != 0 { index = (index + 1) & mask }
        tags[index] = tag
        records[index] = record
    }

    private static func tag(_ hash: UInt64) -> UInt32 {
        max(1, UInt32(truncatingIfNeeded: hash))
    }
}
