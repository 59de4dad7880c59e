/// What a client saw of a key when it sent WATCH.
package struct Watch: Hashable, Sendable {
    package var key: Bytes
    /// The store's revision at that time.
    package var revision: UInt64
    package var existed: Bool
}

/// What WATCH needs to know about keys that no longer exist, in constant memory. Part of the replicated state.
///
/// A pair carries the revision of its last write, which decides all cases but one: a key that was missing at WATCH and
/// is missing at EXEC may have existed in between. This type never overlooks that. It may report it wrongly if another
/// key in the same bucket was both written and deleted in between, or if any key was created and then flushed.
struct WriteHistory: Sendable {
    /// Affects how entries are applied, so all servers must use the same number.
    private static let bucketCount = 1 << 14

    /// The number of batches so far, from the first batch with a stamp.
    var revision: UInt64 = 0
    private var lastCreation: UInt64 = 0
    /// The value of `lastCreation` at the last FLUSHALL.
    private var lastFlushedCreation: UInt64 = 0
    /// By bucket: the highest revision at which a deleted key was written.
    private var deletedWrites: [UInt64: UInt64] = [:]

    mutating func keyCreated() { lastCreation = revision }

    mutating func keyDeleted(_ key: Bytes, writtenAt revision: UInt64) {
        let bucket = Self.bucket(key)
        if revision > deletedWrites[bucket, default: 0] { deletedWrites[bucket] = revision }
    }

    mutating func allKeysDeleted() { lastFlushedCreation = lastCreation }

    func mayHaveCreatedAndDeleted(_ key: Bytes, after revision: UInt64) -> Bool {
        max(lastFlushedCreation, deletedWrites[Self.bucket(key), default: 0]) > revision
    }

    private static func bucket(_ key: Bytes) -> UInt64 { ContentHash.pair(key, []) % UInt64(bucketCount) }
}

extension WriteHistory {
    /// The three counters, then each used bucket with its revision. Equal histories have equal numbers.
    var numbers: [UInt64] {
        [revision, lastCreation, lastFlushedCreation]
            + deletedWrites.sorted { $0.key < $1.key }.flatMap { [$0.key, $0.value] }
    }

    init?(numbers: [UInt64]) {
        guard numbers.count >= 3, numbers.count % 2 == 1, numbers[0] < 1 << 62 else { return nil }
        revision = numbers[0]
        lastCreation = numbers[1]
        lastFlushedCreation = numbers[2]
        for index in stride(from: 3, to: numbers.count, by: 2) {
            guard numbers[index] < Self.bucketCount else { return nil }
            deletedWrites[numbers[index]] = numbers[index + 1]
        }
    }
}
