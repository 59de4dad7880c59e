import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("Snapshots of the store", .admitted(.computing))
struct StoreSnapshotTests {
    private static func bytes(of machine: KeyValueMachine) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try machine.writeSnapshot { bytes += $0 }
        return bytes
    }

    /// Restores a store from chunks of at most this size.
    private static func restore(_ bytes: [UInt8], upTo size: Int, _ random: inout TestRandom) throws -> KeyValueStore {
        var reader = StoreSnapshotReader()
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = min(rest.count, random.below(size + 1))
            try rest.prefix(count).withUnsafeBytes { try reader.take($0) }
            rest.removeFirst(count)
        }
        return try reader.finish()
    }

    @Test("a store is restored from its snapshot for any split")
    func roundTrip() throws {
        var random = TestRandom.seeded()
        for round in 0..<testSize(quick: 15, full: 60) {
            var machine = KeyValueMachine()
            let writes = (0..<random.below(400)).map { _ in
                KeyValueWrite.set(key: random.bytes(upTo: 20)[...], value: random.bytes(upTo: 300)[...], .init())
            }
            _ = try machine.apply(WriteBatch(writes).bytes[...], wantsResponse: false)
            var store = KeyValueStore()
            _ = try store.apply(batch: WriteBatch(writes).bytes[...], wantsReplies: false)
            let bytes = try Self.bytes(of: machine)
            let restored = try Self.restore(bytes, upTo: [1, 7, 9, 400, 1 << 20][round % 5], &random)
            #expect(restored.count == store.count && restored.contentHash == store.contentHash)
            guard store.count > 0 else { continue }
            #expect(throws: StoreSnapshotError.truncated) {
                try Self.restore(bytes.dropLast(1 + random.below(8)), upTo: 50, &random)
            }
        }
    }

    @Test("a snapshot of another version or without a version is refused")
    func noSnapshot() {
        var random = TestRandom(seed: 1)
        #expect(throws: StoreSnapshotError.unknownVersion(7)) { try Self.restore([7, 0, 0], upTo: 3, &random) }
        #expect(throws: StoreSnapshotError.truncated) { try Self.restore([], upTo: 3, &random) }
    }
}
