import ConclaveKeyValue
import ConclaveTestSupport
import Testing

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

@Suite("FLUSHALL of many keys")
struct FlushTests {
    private static let keyCount = 200_000

    private static func apply(_ writes: [KeyValueWrite], to machine: inout KeyValueMachine) throws {
        _ = try machine.apply(WriteBatch(writes).bytes[...], wantsResponse: false)
        machine.batchEnded()
    }

    private static func fullMachine() throws -> KeyValueMachine {
        var machine = KeyValueMachine()
        try apply((0..<keyCount).map { .set(key: Bytes(text: "key \($0)"), value: "value", .init()) }, to: &machine)
        return machine
    }

    /// Nanoseconds of the calling thread. Other threads and programs do not count.
    private static func processorTime(_ body: () throws -> Void) rethrows -> Int {
        func now() -> Int {
            var time = timespec()
            clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
            return time.tv_sec * 1_000_000_000 + time.tv_nsec
        }
        let start = now()
        try body()
        return now() - start
    }

    @Test("FLUSHALL leaves only the next write, while another thread frees the pairs")
    func nextWrite() throws {
        var machine = try Self.fullMachine()
        try Self.apply([.deleteAll], to: &machine)
        try Self.apply([.set(key: "a", value: "1", .init())], to: &machine)
        #expect(machine.answer([.count]) == [.integer(1)])
    }

    /// Other writes wait for the thread that applies it.
    @Test(
        "FLUSHALL and the next write take a small part of the time to free the pairs",
        .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it")
    )
    func delay() throws {
        var released: KeyValueMachine? = try Self.fullMachine()
        let freeing = Self.processorTime { released = nil }
        var machine = try Self.fullMachine()
        let flushing = try Self.processorTime {
            try Self.apply([.deleteAll], to: &machine)
            try Self.apply([.set(key: "a", value: "1", .init())], to: &machine)
        }
        #expect(released == nil && machine.answer([.count]) == [.integer(1)])
        #expect(flushing < freeing / 4, "\(flushing) ns, and \(freeing) ns to free \(Self.keyCount) pairs")
    }
}
