import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("How much memory the store takes", .admitted(.computing))
struct StoreMemoryTests {
    private func write(_ store: inout KeyValueStore, _ random: inout TestRandom) {
        let key = Bytes("key \(random.below(300))".utf8)
        let value = Bytes(repeating: 1, count: random.below(2_000))
        switch random.below(6) {
        case 0: store.apply(.append(key: key, suffix: value))
        case 1: store.apply(.delete(keys: [key]))
        case 2: store.apply(.add(key: Bytes("number \(random.below(9))".utf8), amount: Int64(random.below(99_999))))
        case 3: store.apply(.setAll([.init(key: key, value: value), .init(key: key, value: "")]))
        default: store.apply(.set(key: key, value: value, .init()))
        }
    }

    @Test("removing all data restores the memory count")
    func isExact() {
        var random = TestRandom.seeded()
        var store = KeyValueStore()
        var empty: Int?
        for _ in 0..<5 {
            // The same keys each time, so that the tables do not grow after the first round.
            for key in 0..<300 { store.apply(.set(key: Bytes("key \(key)".utf8), value: "", .init())) }
            for number in 0..<9 { store.apply(.add(key: Bytes("number \(number)".utf8), amount: 1)) }
            for _ in 0..<2_000 { write(&store, &random) }
            #expect(store.memoryBytes > 100_000)
            var keys: [Bytes] = []
            store.pairs.forEachInNoOrder { keys.append($0.key) }
            store.apply(.delete(keys: keys))
            #expect(store.count == 0)
            #expect(store.memoryBytes == empty ?? store.memoryBytes)
            empty = store.memoryBytes
        }
        store.apply(.deleteAll)
        #expect(store.memoryBytes == 0)
    }

    @Test("the overhead of many small pairs is counted")
    func overhead() {
        var store = KeyValueStore()
        for key in 0..<100_000 { store.apply(.set(key: Bytes("\(key)".utf8), value: "v", .init())) }
        // Most pairs take a block of 64 bytes, and 12 bytes per table slot. Tables are 3/8 to 3/4 full.
        #expect((100_000 * 76..<100_000 * 100).contains(store.memoryBytes))
    }

    @Test("a value that grows byte by byte has little spare memory")
    func growth() {
        var value: [UInt8] = []
        var record = value.withUnsafeBytes { PairRecord(key: $0, value: $0, revision: 0, deadline: nil) }
        for _ in 0..<10_000 { record.appendToValue("x") }
        value = Array(record.value)
        #expect(value.count == 10_000)
        #expect(record.spareBytes <= 10_000 / 8 + 64)
    }
}
