import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite("Pairs that a copy of the store shares", .admitted(.computing)) struct SharedPairTests {
    private static let valueBytes = 100_000

    private func batch(_ script: String) throws -> Bytes {
        var batch = WriteBatch()
        for line in script.split(separator: ";") {
            let command = try Command.parse(RESPRequest(line.split(separator: " ").map { Array($0.utf8) }))
            if case .write(let write) = command { batch.append(write) } else { Issue.record("\(line) is no write") }
        }
        var bytes = batch.bytes
        bytes.withUnsafeMutableBytes { BatchStamp(time: 1, memoryLimitBytes: nil).write(into: $0) }
        return bytes[...]
    }

    @Test(
        "each write announces the values that it copies, and counts those it replaces",
        arguments: [
            ("EXPIRE a 9", 1, 1), ("PERSIST b", 1, 1), ("GETEX a EX 9", 1, 1), ("APPEND a x;APPEND a x", 1, 1),
            ("SETRANGE a 0 x", 1, 1), ("RENAME a b", 1, 2), ("COPY a b REPLACE", 1, 1), ("COPY a c;COPY c d", 2, 0),
            ("SET a x", 0, 1), ("MSET a x b x", 0, 2), ("DEL a", 0, 1), ("GETDEL a", 0, 1),
            ("FLUSHALL;SETRANGE c 100000 x;FLUSHALL", 1, 2), ("APPEND own x;DEL own", 0, 0),
        ]
    )
    func counts(script: String, allocated: Int, replaced: Int) throws {
        var machine = KeyValueMachine()
        func apply(_ script: String) throws { _ = try machine.apply(batch(script), wantsResponse: false) }
        try apply("SETRANGE a \(Self.valueBytes) x;COPY a b;EXPIRE b 99")
        machine.copyTaken()
        if script.contains("own") { try apply("COPY a own") }
        #expect(try machine.allocatedBytes(by: batch(script)) / Self.valueBytes == allocated)
        try apply(script)
        #expect(machine.replacedBytes / Self.valueBytes == replaced)
    }
}
