import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

/// Uses the value's own coding, because the format does not see its type.
private struct Own<Value: Codable>: Codable {
    let value: Value

    init(_ value: Value) { self.value = value }
    init(from decoder: any Decoder) throws { value = try Value(from: decoder) }
    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

/// A value in each kind of container.
private struct Places<Value: Codable>: Codable {
    var field: Value
    var optional: Value?
    var list: [Value?]
    var map: [String: Value]

    init(_ value: Value) {
        field = value
        optional = value
        list = [value, nil, value]
        map = ["a": value]
    }
}

/// The shortcuts for Foundation's types, compared with the types' own coding.
@Suite(.admitted(.computing)) struct CodingFoundationTests {
    private func decimals(_ random: inout TestRandom) -> [Decimal] {
        var values: [Decimal] = [0, 1, -1, 10, 0.1, .nan, .pi, .greatestFiniteMagnitude, .leastNonzeroMagnitude]
        for _ in 0..<40 {
            let digits = Decimal(random.next() >> random.below(64))
            let price = Decimal(random.below(100_000) - 50_000) / 100
            let scaled = Decimal(sign: .minus, exponent: random.below(256) - 128, significand: digits)
            values += [digits, price, scaled, digits * price, price - price]
        }
        return values
    }

    private func id(_ random: inout TestRandom) -> UUID {
        UUID(uuid: random.bytes(16).withUnsafeBytes { $0.loadUnaligned(as: uuid_t.self) })
    }

    private func compare<Value: Codable>(_ value: Value) throws {
        let direct = Places(value)
        let own = Places(Own(value))
        let bytes = try Coding.encode(own)
        #expect(try Coding.encode(direct, limit: bytes.count) == bytes)
        #expect(Coding.failure { try Coding.encode(direct, limit: bytes.count - 1) }?.kind == .tooLarge)
        #expect(try Coding.encode(Coding.decode(Places<Value>.self, bytes)) == bytes)
        #expect(try WireFormat.contentDigest(of: direct) == WireFormat.contentDigest(of: own))
        #expect(StoredForm.fields(of: direct) == StoredForm.fields(of: own))
        let newer = Coding.Writing { encoder in
            try own.encode(to: encoder)
            var fields = encoder.container(keyedBy: Coding.Key.self)
            try fields.encode(value, forKey: "unknown")
        }
        let stored = try Coding.encode(newer)
        #expect(try Coding.unread(Places<Value>.self, stored) == ["unknown"])
        #expect(try reopened(stored, as: Places<Value>.self) == reopened(stored, as: Places<Own<Value>>.self))
    }

    private func reopened<Value: Codable>(_ stored: [UInt8], as: Value.Type) throws -> ([UInt8], Set<UInt64>) {
        var form = StoredForm<Value>()
        let value = try form.open(stored, rule: FieldRule(removed: [], isOlder: false), defaults: { [] })
        let bytes = try form.rewrite(Coding.encode(value))
        return (bytes, try StoredForm<Value>.knownPaths(in: stored) { [] })
    }

    @Test("Foundation's types keep their bytes, digests, paths and grafts")
    func sameBytes() throws {
        var random = TestRandom.seeded()
        for decimal in decimals(&random) { try compare(decimal) }
        for count in 0..<20 {
            try compare(Date(timeIntervalSinceReferenceDate: Double(bitPattern: random.next())))
            try compare(id(&random))
            try compare(Data(random.bytes(count)))
        }
    }

    @Test("changed bytes give the value or error of the type's own decoding")
    func changedBytes() throws {
        var random = TestRandom.seeded()
        func outcome(_ type: (some Codable).Type, _ bytes: [UInt8]) -> String {
            do { return try "\(Coding.encode(Coding.decode(type, bytes))) \(Coding.unread(type, bytes))" } catch {
                return "\(error)"
            }
        }
        func change<Value: Codable>(_ value: Value, _ places: some Sequence<Int>) throws {
            for place in places {
                var bytes = try Coding.encode(value)
                bytes[place] ^= 1 << random.below(8)
                #expect(outcome(Value.self, bytes) == outcome(Own<Value>.self, bytes), "\(bytes)")
            }
        }
        for decimal in decimals(&random).prefix(40) {
            // Foundation traps for an exponent or length that is out of range. Both are in the first 21 bytes.
            try change(decimal, Coding.encode(decimal).indices.dropFirst(21))
        }
        for _ in 0..<10 {
            try change(id(&random), 0..<38)
            try change(Date(timeIntervalSince1970: 1.7e9), 0..<9)
        }
    }

    @Test("a decimal takes two levels of depth", arguments: 60...64)
    func depth(levels: Int) {
        let nested = Coding.Writing { encoder in
            var list = encoder.unkeyedContainer()
            for _ in 1..<levels { list = list.nestedUnkeyedContainer() }
            try list.encode(Decimal(5))
        }
        #expect(Coding.failure { try Coding.encode(nested) }?.kind == (levels > 62 ? .tooDeep : nil))
    }

    @Test("the last field of a name counts, in any order of reading")
    func fieldOrder() throws {
        var random = TestRandom.seeded()
        let names = ["", "a", "b", "left", "lift", "loft", "customer", "changes", "lines"]
        for _ in 0..<300 {
            let written = (0..<random.below(20)).map { _ in names[random.below(names.count)] }
            let wanted = written + names.shuffled(using: &random)
            let fields = written.enumerated().flatMap { [UInt8($1.utf8.count)] + Array($1.utf8) + [UInt8($0)] }
            try Coding.read(Coding.wrap(0xA8, fields)) { decoder in
                let record = try decoder.container(keyedBy: Coding.Key.self)
                let found = try wanted.map { try record.decodeIfPresent(Int.self, forKey: .init(stringValue: $0)) }
                #expect(found == wanted.map(written.lastIndex))
            }
        }
    }
}
