/// Counts the memory that the store leaves to its copies. Not part of the replicated state.
struct SharedPairs: Sendable {
    /// The latest copy has the pairs whose revision is below this one.
    private var revisionEnd: UInt64 = 0
    /// See `CopyCounting.replacedBytes`.
    private(set) var replacedBytes = 0

    func includes(_ record: borrowing PairRecord) -> Bool { record.revision < revisionEnd }

    /// The tables and the deadlines count at once, because a few thousand writes copy all their parts.
    mutating func copyTaken(of pairs: Keyspace, revision: UInt64) {
        revisionEnd = revision + 1
        replacedBytes += pairs.memoryBytes - pairs.dataBytes + pairs.deadlines.chunkBytes
    }

    /// Call this before a pair is changed or removed.
    mutating func release(_ record: borrowing PairRecord) {
        guard includes(record) else { return }
        replacedBytes += record.memoryBytes
        if record.deadline != nil { replacedBytes += DeadlineIndex.keyOverheadBytes + record.key.count }
    }

    mutating func releaseAll(_ pairs: Keyspace) {
        if revisionEnd > 0 { replacedBytes += pairs.dataBytes }
        revisionEnd = 0
    }
}
