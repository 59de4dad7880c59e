import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("Short commands that cause much work", .admitted(.computing))
struct StoreLimitTests {
    private func repeated(_ text: String, _ count: Int) -> Bytes { Bytes(text: String(repeating: text, count: count)) }

    @Test("an entry that fills and flushes the store keeps only one old table")
    func flushes() throws {
        var client = LoneClient()
        let fill = KeyValueWrite.overwrite(key: "a", offset: 1_000, part: "x")
        try client.apply(WriteBatch([fill, .deleteAll, fill, .deleteAll, fill, .deleteAll]))
        #expect(client.store.takeDeletedTables().count == 1)
    }

    @Test("costly writes fail once an entry has used up its work budget")
    func work() throws {
        var client = LoneClient()
        try client.apply(WriteBatch([.set(key: "a", value: repeated("x", 1 << 20), .init())]))
        let copies = [KeyValueWrite](repeating: .copy(key: "a", to: "b", replaces: true), count: 512)
        let costly: [KeyValueWrite] = [
            copies[0], .rename(key: "a", to: "b", replaces: true), .overwrite(key: "c", offset: 5_000, part: "x"),
            .addFloat(key: "d", amount: "1"),
            .deleteIf(key: "b", .init(value: repeated("0", 16), wantsEqual: true, isDigest: true)),
        ]
        let refusal = RESPReply.failure(.tooMuchWork)
        let replies = try client.apply(WriteBatch(copies + costly))
        #expect(replies.filter { $0 == refusal }.count == costly.count)
        #expect(costly.allSatisfy { $0.isCostly })
        #expect(try !client.apply(WriteBatch(costly)).contains(refusal))
    }

    @Test("changing a deadline does not copy the value")
    func deadlineInPlace() throws {
        var client = LoneClient()
        var addresses: Set<UnsafeRawPointer?> = []
        for line in ["SET a 1 EX 5", "PERSIST a", "EXPIRE a 5", "GETEX a EX 6", "GETEX a PERSIST"] {
            _ = try client.receive(line)
            addresses.insert(client.store.value(of: "a")?.withUnsafeBytes { $0.baseAddress })
        }
        #expect(addresses.count == 1)
    }

    @Test("deadlines exceed the memory limit by at most an eighth")
    func deadlineMemory() throws {
        var client = LoneClient()
        client.stamp.memoryLimitBytes = 1 << 20
        let keys = (100..<200).map { repeated("\($0)", 3_500) }
        try client.apply(WriteBatch(keys.map { .set(key: $0, value: "", .init()) }))
        let replies = try client.apply(WriteBatch(keys.map { .expire(key: $0, .after(milliseconds: 9), []) }))
        #expect(replies.first == .integer(1) && replies.last == .failure(.outOfMemory))
        #expect(client.store.pairs.dataBytes < 1_200_000)
    }

    @Test("a query or an entry searches the keys a limited number of times")
    func searches() throws {
        let reads = [KeyValueRead](repeating: .keys(pattern: "a"), count: 129)
        #expect(KeyValueMachine().answer(reads).count == 1)
        var client = LoneClient()
        let replies = try client.apply(WriteBatch(reads.map { .read($0) }))
        #expect(replies.firstIndex(of: .failure(.discardedReply)) == 128)
    }

    @Test("a pattern that takes too long fails instead of omitting keys")
    func patterns() {
        var store = KeyValueStore()
        store.apply(.set(key: repeated("a", 2_000), value: "", .init()))
        let run = String(repeating: "a", count: 1_000)
        for pattern in [Bytes(text: "*\(run)"), Bytes(text: "*[\(run)]"), repeated("*", 300_000)] {
            #expect(store.answer(.keys(pattern: pattern)) == .failure(.tooSlowPattern))
            #expect(store.answer(.scan(cursor: 0, pattern: pattern, count: 9)) == .failure(.tooSlowPattern))
        }
        #expect(store.answer(.keys(pattern: repeated("*?", 2_000))) == .array([]))
        #expect(Glob(pattern: Bytes(text: "*\(run.prefix(62))")).matches(repeated("a", 5_000)))
    }

    @Test("a subscriber whose pattern takes too long is disconnected")
    func slowSubscription() {
        var table = SubscriptionTable(totalLimitBytes: 30_000)
        let pattern = repeated("*", 1) + repeated("a", 1_000)
        _ = table.apply(SubscriptionChange(subscribes: true, isPattern: true, names: [pattern]), for: 1)
        _ = table.publish("", to: repeated("a", 2_000))
        #expect(table.takeActions() == [.disconnect(1)])
    }
}
