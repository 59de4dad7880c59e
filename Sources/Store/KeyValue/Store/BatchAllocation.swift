/// Estimates the memory that a batch allocates while a copy of the store exists. Assumes that all its writes succeed.
///
/// A short batch can copy the whole store, so a server needs this figure before it applies the batch.
struct BatchAllocation {
    /// A new pair with its slot and its deadline, without the key and the value.
    private static let pairBytes = 160

    private let store: KeyValueStore
    private(set) var bytes: Int
    private var copiedKeys: Set<Bytes> = []
    /// The longest value that the writes so far may have left under any key.
    private var longestBytes = 0

    init(of batch: Bytes, in store: KeyValueStore) throws(WriteBatchError) {
        self.store = store
        bytes = batch.count
        var reader = try WriteBatchReader(batch)
        while let write = try reader.next() { add(write) }
    }

    private mutating func add(_ write: KeyValueWrite) {
        switch write {
        case .set(_, let value, _), .extendedSet(_, let value, _, _, _): addPair(valueBytes: value.count)
        case .setAll(let pairs), .setAllIfAbsent(let pairs): for pair in pairs { addPair(valueBytes: pair.value.count) }
        case .add: addPair(valueBytes: 0)
        case .addFloat: bytes += WorkBudget.floatBytes
        case .expire(let key, _, _), .getAndExpire(let key, _), .rename(let key, _, _):
            let size = change(key)
            addPair(valueBytes: size)
        case .append(let key, let suffix):
            let size = change(key)
            addPair(valueBytes: max(size, longestBytes) + suffix.count)
        case .overwrite(let key, let offset, let part):
            let size = change(key)
            let end = min(Int(clamping: offset), KeyValueStore.valueSizeBytesLimit) + part.count
            bytes += max(end - size, 0)
            addPair(valueBytes: max(end, size))
        case .copy(let key, _, _):
            addPair(valueBytes: store.record(of: key)?.valueCount ?? 0)
            bytes += longestBytes
        case .delete, .deleteIf, .getAndDelete, .deleteAll, .publish, .read, .requireUnchanged: break
        case .repairTime, .selectKeyEvents: break
        }
    }

    private mutating func addPair(valueBytes: Int) {
        bytes += Self.pairBytes
        longestBytes = max(longestBytes, valueBytes)
    }

    /// Counts the pair if a change copies it. Returns the length of its value.
    private mutating func change(_ key: Bytes) -> Int {
        guard let record = store.record(of: key) else { return 0 }
        if store.sharing.includes(record), copiedKeys.insert(key).inserted {
            // See `PairRecord.appendToValue`.
            bytes += record.memoryBytes + record.memoryBytes / 8
        }
        return record.valueCount
    }
}
