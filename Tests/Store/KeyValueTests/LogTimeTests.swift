import ConclaveRaft
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveKeyValue

@Suite("Time from the log", .admitted(.computing))
struct LogTimeTests {
    private final class Ticks: Sendable {
        let microseconds = Atomic<Int64>(0)

        func pass(milliseconds: Int64) { microseconds.add(1000 * milliseconds, ordering: .relaxed) }

        func machine(timeOfDay: UnixMilliseconds) -> KeyValueMachine {
            let elapsed: AgreedClock.Reading = { self.microseconds.load(ordering: .relaxed) }
            let clock = AgreedClock(timeOfDay: { 1000 * timeOfDay + elapsed() }, monotonic: elapsed)
            return KeyValueMachine(sharedState: SharedStoreState(clock: clock))
        }
    }

    private func lease(_ key: String, _ milliseconds: Int) -> KeyValueWrite {
        .extendedSet(key: Bytes(text: key), value: "1", .init(), nil, .after(milliseconds: Int64(milliseconds)))
    }

    @Test("a key expires on time under a new leader whose clock is far behind")
    func slowLeader() throws {
        let ticks = Ticks()
        var machine = ticks.machine(timeOfDay: 1_000)
        _ = try machine.apply(WriteBatch([lease("a", 100)]).stamped(BatchStamp(time: 900_000)), wantsResponse: false)
        machine.batchEnded()
        ticks.pass(milliseconds: 60)
        #expect(machine.answer([.deadline(key: "a", isRelative: true, inSeconds: false)]) == [.integer(40)])

        // The server's own clock may not decide that the key has expired.
        ticks.pass(milliseconds: 41)
        #expect(machine.answer([.get(key: "b"), .get(key: "a"), .get(key: "b")]) == [.null])
        #expect(machine.answer([.keys(pattern: "*")]).isEmpty)

        var entry = WriteBatch([.read(.get(key: "a"))]).bytes
        entry.withUnsafeMutableBytes { machine.stamp($0, memoryLimit: nil) }
        #expect(try machine.apply(entry[...], wantsResponse: true) == [.null])
    }

    @Test("after a repair, absolute deadlines work again and keys keep their remaining time")
    func repair() throws {
        let ticks: Ticks = Ticks()
        let day: Int64 = 86_400_000
        var machine = ticks.machine(timeOfDay: 1_000_000)
        func run(_ writes: KeyValueWrite...) throws -> [RESPReply] {
            var entry = WriteBatch(writes).bytes
            entry.withUnsafeMutableBytes { machine.stamp($0, memoryLimit: nil) }
            defer { machine.batchEnded() }
            return try machine.apply(entry[...], wantsResponse: true)
        }
        let ahead = WriteBatch([lease("lock", 600_000)]).stamped(BatchStamp(time: 1_000_000 + day))
        _ = try machine.apply(ahead, wantsResponse: false)
        machine.batchEnded()
        ticks.pass(milliseconds: 5_000)
        let absolute = KeyValueWrite.extendedSet(key: "a", value: "1", .init(), nil, .at(2_000_000))
        #expect(try run(absolute, .read(.get(key: "a"))) == [.ok, .null])
        #expect(try snapshot(of: machine).first == 2)

        #expect(try run(.repairTime(timeOfDay: 0)) == [.integer(day)])
        #expect(try run(.repairTime(timeOfDay: 0)) == [.integer(0)])
        _ = try run(absolute)
        let bytes = try snapshot(of: machine)
        let hash = machine.contentHash
        #expect(bytes.first == 3)

        // Time passes while the server is down.
        ticks.pass(milliseconds: 5_000)
        machine = ticks.machine(timeOfDay: 1_000_000)
        try machine.restoreSnapshot { try bytes.withUnsafeBytes($0) }
        #expect(machine.contentHash == hash)
        let reads: [KeyValueRead] = [
            .deadline(key: "a", isRelative: false, inSeconds: false),
            .deadline(key: "lock", isRelative: true, inSeconds: false),
        ]
        #expect(machine.answer(reads) == [.integer(2_000_000), .integer(590_000)])
    }

    @Test("a store that is ahead is reported")
    func reported() throws {
        let sharedState = SharedStoreState(clock: AgreedClock(timeOfDay: { 1_000_000 }, monotonic: { 0 }))
        var machine = KeyValueMachine(sharedState: sharedState)
        #expect(sharedState.timeProblems.isEmpty)
        _ = try machine.apply(WriteBatch().stamped(BatchStamp(time: 61_000)), wantsResponse: false)
        machine.batchEnded()
        #expect(sharedState.timeProblems.first?.hasPrefix("the store's time is 60 s ahead") == true)
    }

    // If this fails for a new kind of write, give it a version: version 0 has the codes up to 0x2C.
    @Test("every write that version 0 cannot read needs a later version")
    func versions() {
        let newCodes = (0x2D...UInt8.max).compactMap { WriteBatch.Code(rawValue: $0) }
        #expect(newCodes == [.repairTime, .selectKeyEvents] && WriteBatch.version == 2)
        let stamp = [UInt8](repeating: 0, count: 12)
        #expect(TimeRepair.batch.bytes == [2] + stamp + [0x2D, 8, 0, 0, 0, 0, 0, 0, 0, 0])
        #expect(KeyValueMachine.requiredVersion(of: TimeRepair.batch.bytes[...]) == 1)
        #expect(KeyValueMachine.requiredVersion(of: WriteBatch([lease("a", 1)]).bytes[...]) == 0)
    }

    @Test("the stored bytes of a selection of notifications stay readable")
    func storedKeyEvents() throws {
        let entry: [UInt8] = [2, 1] + [UInt8](repeating: 0, count: 11) + [0x2E, 2] + Array("xE".utf8)
        #expect(KeyValueMachine.requiredVersion(of: entry[...]) == 2)
        var machine = KeyValueMachine()
        #expect(try machine.apply(entry[...], wantsResponse: true) == [.ok])
        let bytes = try snapshot(of: machine)
        #expect(bytes.prefix(5) == [4, 2, 0, 0, 0] && bytes[25..<27] == Bytes(text: "xE"))

        let sharedState = SharedStoreState()
        var restored = KeyValueMachine(sharedState: sharedState)
        try restored.restoreSnapshot { try bytes.withUnsafeBytes($0) }
        #expect("\(sharedState.keyEvents)" == "xE" && restored.contentHash == machine.contentHash)
    }

    private func snapshot(of machine: KeyValueMachine) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try machine.writeSnapshot { bytes += $0 }
        return bytes
    }

    // The log is ahead of the time of day. After an idle minute, a restarted leader continues from the last entry.
    @Test("a lease from a restarted leader does not end early under the next leader")
    func restartedLeader() throws {
        let ticks = Ticks()
        var machine = ticks.machine(timeOfDay: 1_000)
        for writes in [[], [lease("a", 10_000)]] {
            ticks.pass(milliseconds: 60_000)
            _ = try machine.apply(WriteBatch(writes).stamped(BatchStamp(time: 900_000)), wantsResponse: false)
            machine.batchEnded()
        }
        ticks.pass(milliseconds: 1_000)
        machine.batchEnded()
        #expect(machine.answer([.deadline(key: "a", isRelative: true, inSeconds: false)]) == [.integer(8_800)])
    }

    @Test("an entry removes a limited number of overdue keys, and hides the others")
    func backlog() throws {
        var client = LoneClient()
        let count = 5 * KeyValueStore.expiriesPerBatch
        try client.apply(WriteBatch((0..<count).map { lease("\($0)", 5) } + [lease("y", 6), lease("z", 6)]))
        _ = try client.receive("WATCH y")
        client.stamp.time += 7
        try client.apply(WriteBatch())
        #expect(client.store.count == count + 2 - KeyValueStore.expiriesPerBatch)
        let dialogue = [
            ("GET z", "$-1"), ("KEYS *", "*0"), ("RANDOMKEY", "$-1"), ("INCR z", ":1"), ("TTL z", ":-1"),
            ("MULTI", "+OK"), ("EXEC", "*-1"), ("WATCH y", "+OK"), ("DEL y", ":0"), ("MULTI", "+OK"), ("EXEC", "*0"),
        ]
        for (line, reply) in dialogue { #expect(try client.receive(line) == reply + "\r\n", "\(line)") }
    }

    @Test("keys expire in the order of their latest deadlines, and free their memory")
    func order() throws {
        var random = TestRandom.seeded()
        var client = LoneClient()
        let leases = (0..<2_000).map { _ in ("\(random.below(1_000))", 1 + random.below(200)) }
        try client.apply(WriteBatch(leases.map(lease)))
        let recorder = EventRecorder()
        client.store.listener = recorder
        client.stamp.time += 201
        try client.apply(WriteBatch())
        let latest = Dictionary(leases) { $1 }.sorted { ($0.value, $0.key) < ($1.value, $1.key) }
        #expect(recorder.take() == latest.map { "expired:\($0.key)" })
        #expect(client.store.pairs.dataBytes == 0 && client.store.expiredCount == latest.count)
    }
}
