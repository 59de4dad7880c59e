import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("Snapshots and replay of all kinds of writes", .admitted(.computing))
struct StoreReplayTests {
    /// One write of each kind that version 2 added, and some older ones.
    private static func writes(_ key: Bytes, _ other: Bytes, _ number: Int64, _ flag: Bool) -> [KeyValueWrite] {
        let comparison = KeyValueWrite.Comparison(value: other, wantsEqual: flag)
        let reads: [KeyValueRead] = [
            .range(key: key, first: number, last: ~number), .deadline(key: key, isRelative: flag, inSeconds: true),
            .scan(cursor: number.magnitude, pattern: "[]", count: 99), .keys(pattern: key), .watch(keys: [key]),
        ]
        let writes: [KeyValueWrite] = [
            .extendedSet(key: key, value: other, .init(), nil, .after(milliseconds: number)),
            .extendedSet(key: key, value: other, .init(returnsOldValue: flag), comparison, .unchanged),
            .setAllIfAbsent([.init(key: key, value: other)]), .addFloat(key: key, amount: other),
            .overwrite(key: key, offset: number.magnitude, part: other), .deleteIf(key: key, comparison),
            .getAndDelete(key: key), .expire(key: key, .at(number), .ifEarlier), .getAndExpire(key: key, .never),
            .rename(key: key, to: other, replaces: flag), .copy(key: key, to: other, replaces: flag),
            .publish(channel: key, message: other), .add(key: key, amount: number), .deleteAll,
            .requireUnchanged([Watch(key: key, revision: number.magnitude, existed: flag)]),
        ]
        return writes + reads.map { .read($0) }
    }

    private func batch(at step: Int, _ random: inout TestRandom) -> Bytes {
        let writes = (0..<random.below(5)).compactMap { _ in
            let key = Bytes(text: "\(random.below(5))")
            let other = Bytes(text: "\(random.below(5))")
            let numbers = [.min, .max, random.below(9), random.below(9), step + 9, step - random.below(20)]
            return Self.writes(key, other, Int64(numbers[random.below(6)]), random.below(2) == 0)
                .randomElement(using: &random)
        }
        return WriteBatch(writes).stamped(BatchStamp(time: Int64(step + random.below(5)), memoryLimitBytes: 1 << 20))
    }

    private func snapshot(of store: KeyValueStore) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try store.writeSnapshot { bytes += $0 }
        return bytes
    }

    private func restore(_ chunks: [[UInt8]]) throws -> KeyValueStore {
        var reader = StoreSnapshotReader()
        for chunk in chunks { try chunk.withUnsafeBytes { try reader.take($0) } }
        return try reader.finish()
    }

    @Test("the encoding of version 2 does not change, because existing logs use it")
    func layout() throws {
        let writes = Self.writes("k", "v", 300, true)
        let bytes = WriteBatch(writes).stamped(BatchStamp(time: 1 << 40, memoryLimitBytes: 5 << 20))
        #expect(try WriteBatchReader.all(bytes) == writes)
        let hash = ContentHash.pair([], bytes)
        #expect(hash == 1_181_315_225_704_826_515)
    }

    @Test("a server that restores snapshots agrees with one that applies every entry")
    func replay() throws {
        var random = TestRandom.seeded()
        var steady = KeyValueStore()
        var restored = KeyValueStore()
        let steadyEvents = EventRecorder()
        let restoredEvents = EventRecorder()
        steady.listener = steadyEvents
        for step in 0..<1_500 {
            if random.below(10) == 0 {
                restored = try restore(random.chunks(of: snapshot(of: restored)))
                try #require(restored.contentHash == steady.contentHash)
            }
            restored.listener = restoredEvents
            let entry = batch(at: step, &random)
            let wantsReplies = random.below(2) == 0
            let replies = try steady.apply(batch: entry, wantsReplies: true)
            try #require(restored.apply(batch: entry, wantsReplies: wantsReplies) == (wantsReplies ? replies : []))
            try #require(restoredEvents.take() == steadyEvents.take())
            try #require(restored.pairs.dataBytes == steady.pairs.dataBytes)
        }
    }

    @Test("a snapshot of version 1 gives the same state as the entries of version 1")
    func versionOne() throws {
        var replayed = KeyValueStore()
        // SET k v, SET l v, DEL l
        _ = try replayed.apply(batch: [1, 16, 1, 107, 1, 118, 16, 1, 108, 1, 118, 1, 1, 1, 108], wantsReplies: false)
        let restored = try restore([[1, 1, 0, 0, 0, 1, 0, 0, 0, 107, 118]])
        #expect(restored.value(of: "k") == "v" && restored.contentHash == replayed.contentHash)
    }

    @Test("the hash covers deadlines, revisions and deleted keys")
    func hash() throws {
        let hashes = try ["DEL x", "SET a 1", "EXPIRE a 5", "EXPIRE a 6", "DEL a", "FLUSHALL"].map { line in
            var client = LoneClient()
            for line in ["SET a 1", line] { _ = try client.receive(line) }
            return client.store.contentHash
        }
        #expect(Set(hashes).count == hashes.count)
    }

    @Test("damaged entries and snapshots are refused or usable, and canApply tells which")
    func damage() throws {
        var random = TestRandom.seeded()
        var store = KeyValueStore()
        for step in 0..<2_000 {
            _ = try store.apply(batch: batch(at: step, &random), wantsReplies: false)
            var copy = store
            if step % 4 == 0 {
                var bytes = try snapshot(of: store)
                random.mutate(&bytes)
                copy = (try? restore([bytes])) ?? store
            }
            var entry = Array(batch(at: step, &random))
            random.mutate(&entry)
            let isApplied = (try? copy.apply(batch: entry[...], wantsReplies: true)) != nil
            #expect(isApplied == KeyValueMachine.canApply(entry[...]))
        }
    }
}
