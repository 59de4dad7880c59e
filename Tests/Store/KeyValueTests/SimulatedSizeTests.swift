import ConclaveRaft
import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite(.admitted(.computing)) struct SimulatedSizeTests {
    private struct Probe: StoreProbe {
        func apply(_ batch: Bytes, to store: inout KeyValueStore, wantsReplies: Bool) throws -> [RESPReply] {
            try store.apply(batch: batch, wantsReplies: wantsReplies)
        }

        func willAnswer(_ query: [KeyValueRead], with answers: [RESPReply]) -> [RESPReply] { answers }

        func restored(_ store: KeyValueStore) {}
    }

    private func shard(of key: Bytes) -> UInt64 { key.withUnsafeBytes(Keyspace.hash) >> (64 - Keyspace.shardBits) }

    private func size(of keys: [Bytes], probe: Probe?) throws -> Int {
        var machine = KeyValueMachine(sharedState: SharedStoreState(probe: probe))
        let writes = keys.map { KeyValueWrite.extendedSet(key: $0, value: "1", .init(), nil, .after(milliseconds: 9)) }
        _ = try machine.apply(WriteBatch(writes).stamped(BatchStamp(time: 1)), wantsResponse: false)
        return machine.memoryBytes
    }

    @Test("a simulated store's size does not depend on the hashes of its keys")
    func collision() throws {
        let first = Bytes(text: "100000")
        let others = (100_001..<1_000_000).lazy.map { Bytes(text: "\($0)") }
        let near = others.first { shard(of: $0) == shard(of: first) }
        let far = others.first { shard(of: $0) != shard(of: first) }
        let together = [first, try #require(near)]
        let apart = [first, try #require(far)]
        #expect(try size(of: together, probe: nil) < size(of: apart, probe: nil))
        #expect(try size(of: together, probe: Probe()) == size(of: apart, probe: Probe()))
    }
}
