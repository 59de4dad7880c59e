import ConclaveKeyValue
import ConclaveTestSupport
import Testing

@Suite("FLUSHALL of many keys", .admitted(.computing))
struct FlushTests {
    private static let keyCount = 50_000

    private static func apply(_ writes: [KeyValueWrite], to machine: inout KeyValueMachine) throws {
        _ = try machine.apply(WriteBatch(writes).bytes[...], wantsResponse: false)
        machine.batchEnded()
    }

    private static func fullMachine() throws -> KeyValueMachine {
        var machine = KeyValueMachine()
        try apply((0..<keyCount).map { .set(key: Bytes(text: "key \($0)"), value: "value", .init()) }, to: &machine)
        return machine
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
        "FLUSHALL and the next write take few of the steps that free the pairs",
        .enabled(if: Steps.areCounted, "this build or system cannot count steps")
    )
    func delay() throws {
        var released: KeyValueMachine? = try Self.fullMachine()
        let freeing = Steps.count { released = nil }
        var machine = try Self.fullMachine()
        let flushing = try Steps.count {
            try Self.apply([.deleteAll], to: &machine)
            try Self.apply([.set(key: "a", value: "1", .init())], to: &machine)
        }
        #expect(released == nil && machine.answer([.count]) == [.integer(1)])
        #expect(flushing < freeing / 4, "\(flushing) steps, and \(freeing) to free \(Self.keyCount) pairs")
    }
}
