import ConclaveCoding
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct WireValueTests {
    private struct Parcel: Codable { var name = "box", count = 300, tags = ["a", "b"] }

    @Test("read and both forms of holds find the same fields, also in damaged bytes")
    func readersAgree() throws {
        var whole: [UInt8] = []
        try WireFormat.encode(Parcel(), into: &whole, limit: 1000, context: nil)
        var inputs = [whole]
        for index in whole.indices {
            inputs.append(Array(whole[..<index]))
            for bit in 0..<8 {
                var damaged = whole
                damaged[index] ^= 1 << bit
                inputs.append(damaged)
            }
        }
        let names = ["tags", "missing", "count"].map { Array($0.utf8) }
        func bytes(of field: WireValue?) -> [UInt8]? { field.map { Array($0.bytes) } }
        for input in inputs {
            let read = WireValue.read(input, fields: names) { value in names.map { bytes(of: value.field($0)) } }
            var byName: [[UInt8]?]?
            var byPosition: [[UInt8]?]?
            let holdsByName = WireValue.holds(in: input, fields: names) { value in
                byName = names.map { bytes(of: value.field($0)) }
                return true
            }
            let holdsByPosition = WireValue.holds(in: input, finding: names) { _, fields in
                byPosition = names.indices.map { bytes(of: fields[$0]) }
                return true
            }
            #expect(byName == read && byPosition == read, "\(input)")
            #expect(holdsByName == (read != nil) && holdsByPosition == holdsByName)
            if input == whole { #expect(read?.map { $0 != nil } == [true, false, true]) }
        }
    }
}
