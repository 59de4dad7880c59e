/// The replicated key-value store. Deterministic: replies and contents depend only on the writes and their order.
///
/// It is split into shards by hash, so that only one shard grows at a time. A single table would block the server for
/// about 100 ms at a million keys. Copying a store takes time proportional to the number of shards. Each shard is then
/// copied on its next change.
package struct KeyValueStore: Sendable {
    /// The longest value that APPEND may create, in bytes.
    package static let valueSizeBytesLimit = 16 << 20

    private static let shardBits: UInt64 = 10
    private var shards = [PairTable](repeating: PairTable(), count: 1 << shardBits)
    package private(set) var count = 0
    /// Tables that FLUSHALL removed, until `takeDeletedTables`.
    private var deletedTables: [[PairTable]] = []
    /// Estimated bytes used by pairs and tables. Varies between servers, so no write's result may depend on it.
    package private(set) var memoryBytes = 0

    package init() {}

    /// Returns the client's reply. A refused write changes nothing.
    @discardableResult
    package mutating func apply(_ write: KeyValueWrite) -> RESPReply {
        switch write {
        case .set(let key, let value, let rule):
            return set(key, value, rule)
        case .delete(let keys):
            return .integer(keys.reduce(0) { $0 + (remove($1) ? 1 : 0) })
        case .add(let key, let amount):
            return add(key, amount)
        case .setAll(let pairs):
            for pair in pairs { pair.key.withUnsafeBytes { key in pair.value.withUnsafeBytes { put(key, $0) } } }
            return .ok
        case .append(let key, let suffix):
            return append(key, suffix)
        case .deleteAll:
            if count > 0 { deletedTables.append(shards) }
            shards = KeyValueStore().shards
            count = 0
            memoryBytes = 0
            return .ok
        }
    }

    /// Applies the writes of an encoded batch in order.
    /// - Parameter wantsReplies: false if no client waits. Then the result is empty.
    /// - Throws: `WriteBatchError` if the payload is not a valid batch. Then nothing has changed.
    package mutating func apply(
        batch payload: Bytes,
        wantsReplies: Bool
    ) throws(WriteBatchError) -> [RESPReply] {
        // Checks the whole batch first, so that a damaged one changes nothing.
        var check = try WriteBatchReader(payload)
        var count = 0
        while try check.skip() { count += 1 }

        var replies: [RESPReply] = []
        if wantsReplies { replies.reserveCapacity(count) }
        var reader = try WriteBatchReader(payload)
        while let write = try reader.next() {
            let reply = apply(write)
            if wantsReplies { replies.append(reply) }
        }
        return replies
    }

    package func answer(_ read: KeyValueRead) -> RESPReply {
        switch read {
        case .get(let key): .value(value(of: key))
        case .getAll(let keys): .array(keys.map { .value(value(of: $0)) })
        case .countPresent(let keys): .integer(keys.reduce(0) { $0 + (value(of: $1) == nil ? 0 : 1) })
        case .length(let key): .integer(Int64(value(of: key)?.count ?? 0))
        case .type(let key): .simple(value(of: key) == nil ? "none" : "string")
        case .count: .integer(Int64(count))
        }
    }

    /// The value of a key. Shares the store's memory.
    package func value(of key: Bytes) -> Bytes? {
        key.withUnsafeBytes { bytes in
            let hash = Self.hash(bytes)
            let shard = Self.shard(hash)
            return shards[shard].find(bytes, hash: hash).map { shards[shard][$0].value }
        }
    }

    var hasDeletedTables: Bool { !deletedTables.isEmpty }

    /// Returns the memory of deleted pairs, so that the caller can free it on another thread.
    mutating func takeDeletedTables() -> [[PairTable]] {
        var taken: [[PairTable]] = []
        swap(&taken, &deletedTables)
        return taken
    }

    /// A sum over all pairs, equal on servers with equal contents. Reads the whole store.
    package var contentHash: UInt64 {
        var sum: UInt64 = 0
        for shard in shards {
            shard.forEachInNoOrder { sum &+= ContentHash.pair($0.key, $0.value) }
        }
        return sum
    }
}

// MARK: - Snapshots

extension KeyValueStore {
    /// Visits every pair. The order differs between processes.
    func forEachPair(_ body: (_ key: Bytes, _ value: Bytes) throws -> Void) rethrows {
        for shard in shards { try shard.forEachInNoOrder { try body($0.key, $0.value) } }
    }

    mutating func put(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        let hash = Self.hash(key)
        let shard = Self.shard(hash)
        if let slot = shards[shard].find(key, hash: hash) {
            change(shard, slot) { $0.replaceValue(value) }
        } else {
            insert(PairRecord(key: key, value: value), hash)
        }
    }
}

// MARK: - Writes

extension KeyValueStore {
    private mutating func set(_ key: Bytes, _ value: Bytes, _ rule: KeyValueWrite.SetRule) -> RESPReply {
        key.withUnsafeBytes { key in
            let hash = Self.hash(key)
            let shard = Self.shard(hash)
            if let slot = shards[shard].find(key, hash: hash) {
                let old = rule.returnsOldValue ? RESPReply.bulk(shards[shard][slot].value) : nil
                guard rule.condition != .ifAbsent else { return old ?? .null }
                value.withUnsafeBytes { value in change(shard, slot) { $0.replaceValue(value) } }
                return old ?? .ok
            }
            guard rule.condition != .ifPresent else { return .null }
            insert(key, value, hash)
            return rule.returnsOldValue ? .null : .ok
        }
    }

    private mutating func remove(_ key: Bytes) -> Bool {
        key.withUnsafeBytes { key in
            let hash = Self.hash(key)
            let shard = Self.shard(hash)
            guard let slot = shards[shard].find(key, hash: hash) else { return false }
            memoryBytes -= shards[shard][slot].memoryBytes
            shards[shard].remove(slot)
            count -= 1
            return true
        }
    }

    private mutating func add(_ key: Bytes, _ amount: Int64) -> RESPReply {
        key.withUnsafeBytes { key in
            let hash = Self.hash(key)
            let shard = Self.shard(hash)
            let slot = shards[shard].find(key, hash: hash)
            var sum = amount
            if let slot {
                guard let old = Decimal.parse(shards[shard][slot].value) else { return .failure(.notAnInteger) }
                let (value, overflow) = old.addingReportingOverflow(amount)
                if overflow { return .failure(.overflow) }
                sum = value
            }
            var digits: [UInt8] = []
            Decimal.append(sum, to: &digits)
            if let slot {
                digits.withUnsafeBytes { digits in change(shard, slot) { $0.replaceValue(digits) } }
            } else {
                insert(key, digits[...], hash)
            }
            return .integer(sum)
        }
    }

    private mutating func append(_ key: Bytes, _ suffix: Bytes) -> RESPReply {
        key.withUnsafeBytes { key in
            let hash = Self.hash(key)
            let shard = Self.shard(hash)
            guard let slot = shards[shard].find(key, hash: hash) else {
                insert(key, suffix, hash)
                return .integer(Int64(suffix.count))
            }
            let size = shards[shard][slot].valueCount + suffix.count
            guard size <= Self.valueSizeBytesLimit else {
                return .error("ERR", "string exceeds maximum allowed size (\(Self.valueSizeBytesLimit) bytes)")
            }
            change(shard, slot) { $0.appendToValue(suffix) }
            return .integer(Int64(size))
        }
    }

    private mutating func insert(_ key: UnsafeRawBufferPointer, _ value: Bytes, _ hash: UInt64) {
        insert(value.withUnsafeBytes { PairRecord(key: key, value: $0) }, hash)
    }

    private mutating func insert(_ record: PairRecord, _ hash: UInt64) {
        let shard = Self.shard(hash)
        let tableBytes = shards[shard].memoryBytes
        memoryBytes += record.memoryBytes
        shards[shard].insert(record, hash: hash)
        memoryBytes += shards[shard].memoryBytes - tableBytes
        count += 1
    }

    private mutating func change(_ shard: Int, _ slot: PairTable.Slot, _ body: (inout PairRecord) -> Void) {
        let before = shards[shard][slot].memoryBytes
        body(&shards[shard][slot])
        memoryBytes += shards[shard][slot].memoryBytes - before
    }

    /// Swift's hash has a new seed in each process, so clients cannot choose colliding keys. Only the position of a
    /// pair depends on it, never a reply.
    private static func hash(_ key: UnsafeRawBufferPointer) -> UInt64 {
        var hasher = Hasher()
        hasher.combine(bytes: key)
        return UInt64(bitPattern: Int64(hasher.finalize()))
    }

    private static func shard(_ hash: UInt64) -> Int {
        Int(truncatingIfNeeded: hash >> (64 - shardBits))
    }
}

extension RESPReply {
    fileprivate static func value(_ value: Bytes?) -> RESPReply { value.map { .bulk($0) } ?? .null }
}
