import ConclaveBytes
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct ByteReaderTests {
    private func varint(_ bytes: [UInt8], allowsPadding: Bool = true) throws -> UInt64 {
        var reader = ByteReader(bytes)
        return try reader.varint(allowsPadding: allowsPadding)
    }

    @Test("varints of each length are read back, and fail if a byte is missing")
    func roundTrip() throws {
        for number in (0..<64).flatMap({ (bit: UInt64) in [1 << bit - 1, 1 << bit] as [UInt64] }) + [.max] {
            var bytes: [UInt8] = []
            Varint.write(number) { bytes.append($0) }
            #expect(try varint(bytes, allowsPadding: false) == number)
            #expect(throws: Varint.Failure.truncated) { try varint(bytes.dropLast()) }
        }
        #expect(try varint([0xAC, 0x02]) == 300)
    }

    @Test("each format keeps its own rules for padding and length")
    func limits() throws {
        let nine = [UInt8](repeating: 0x80, count: 9)
        #expect(try varint(nine + [0]) == 0)
        #expect(throws: Varint.Failure.invalid) { try varint([0x80, 0], allowsPadding: false) }
        #expect(throws: Varint.Failure.invalid) { try varint(nine + [2]) }
        #expect(throws: Varint.Failure.invalid) { try varint(nine + [0x80, 0]) }
        var short = FieldReader((nine + [0])[1...])
        var long = FieldReader((nine + [0])[...])
        #expect(try short.short() == 0)
        #expect(throws: UnreadableClusterData.self) { try long.short() }
    }

    @Test("a reader stays within its slice, and a failed read takes nothing")
    func bounds() {
        var reader = ByteReader(([9, 1, 2, 3, 9] as [UInt8])[1..<4])
        #expect(reader.integer(UInt32.self) == nil)
        #expect(reader.range(-1) == nil)
        #expect(reader.range(.max) == nil)
        #expect(reader.integer(UInt16.self) == 0x0201)
        #expect(reader.byte() == 3)
        #expect(reader.byte() == nil)
    }

    @Test("FNV-1a has its published values")
    func hash() {
        var generic = FNV1a()
        var raw = FNV1a()
        generic.add("foobar".utf8)
        Array("foobar".utf8).withUnsafeBytes { raw.add($0) }
        #expect([generic.value, raw.value] == [0x8594_4171_F739_67E8, 0x8594_4171_F739_67E8])
    }
}
