import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@Suite(.admitted(.computing)) struct CodingBuildTests {
    private typealias Key = Coding.Key

    @Test("a labelled optional may be added before payloads without a label")
    func shiftedPayloads() throws {
        enum Old: Codable, Equatable { case one(cart: Int, Int), two(Int, Int), optional(Int?, Int?) }
        enum New: Codable, Equatable {
            case one(cart: Int, unit: Int?, Int), two(unit: Int?, Int, Int), optional(unit: Int?, Int?, Int?)
        }
        func check(_ old: Old, _ new: (Int?) -> New) throws {
            #expect(try Coding.convert(old, to: New.self) == new(nil))
            for unit in [nil, 9] {
                #expect(try Coding.convert(new(unit), to: Old.self) == old)
                #expect(try Coding.convert(new(unit), to: New.self) == new(unit))
            }
        }
        try check(.one(cart: 1, 2)) { .one(cart: 1, unit: $0, 2) }
        try check(.two(1, 2)) { .two(unit: $0, 1, 2) }
        for (a, b) in [(1, 2), (nil, 2), (1, nil), (nil, nil)] as [(Int?, Int?)] {
            try check(.optional(a, b)) { .optional(unit: $0, a, b) }
        }
    }

    @Test("a payload without a label may be appended, and is refused where it is ambiguous")
    func addedPayloads() throws {
        enum Old: Codable, Equatable { case appended(Int?), inserted(Int), both(Int) }
        enum New: Codable, Equatable { case appended(Int?, Int?), inserted(Int?, Int), both(unit: Int?, Int, Int?) }
        #expect(try Coding.convert(New.appended(nil, 2), to: Old.self) == .appended(nil))
        #expect(try Coding.convert(New.appended(1, 2), to: Old.self) == .appended(1))
        #expect(try Coding.convert(Old.appended(1), to: New.self) == .appended(1, nil))
        for new in [New.inserted(1, 2), .inserted(nil, 2), .both(unit: nil, 1, 2)] {
            #expect(Coding.failure { try Coding.convert(new, to: Old.self) }?.kind == .mismatch)
            #expect(try Coding.convert(new, to: New.self) == new)
        }
        for old in [Old.inserted(1), .both(1)] {
            #expect(Coding.failure { try Coding.convert(old, to: New.self) }?.kind == .mismatch)
        }
        #expect(try WireFormat.json(Coding.encode(New.appended(1, nil))) { $0 } == "{appended:{_0:1}}")
        #expect(try Coding.convert(["_1": 1, "_5": 2], to: [String: Int].self) == ["_1": 1, "_5": 2])
    }

    @Test("a nested container adds to the value of its key, or fails", arguments: [0, 100])
    func nestedContainers(otherFields: Int) throws {
        func json(after first: some Encodable, isList: Bool) throws -> String {
            let writing = Coding.Writing { encoder in
                var record = encoder.container(keyedBy: Key.self)
                for number in 0..<otherFields {
                    _ = record.nestedUnkeyedContainer(forKey: Key(stringValue: "list \(number)"))
                    try record.encode(number, forKey: Key(stringValue: "number \(number)"))
                }
                try record.encode(first, forKey: "key")
                if isList {
                    var list = record.nestedUnkeyedContainer(forKey: "key")
                    try list.encode(2)
                } else {
                    var nested = record.nestedContainer(keyedBy: Key.self, forKey: "key")
                    try nested.encode(2, forKey: "b")
                }
            }
            return String(try WireFormat.json(Coding.encode(writing)) { $0 }.split(separator: "key:")[1].dropLast())
        }
        #expect(try json(after: ["a": 1], isList: false) == "{a:1,b:2}")
        #expect(try json(after: Optional(["a": 1]), isList: false) == "{a:1,b:2}")
        #expect(try json(after: [1], isList: true) == "[1,2]")
        #expect(try json(after: Data([200]), isList: true) == "[200,2]")
        #expect(try json(after: Int?.none, isList: true) == "[2]")
        #expect(Coding.failure { try json(after: [1], isList: false) }?.kind == .refused)
        #expect(Coding.failure { try json(after: Optional(1), isList: false) }?.kind == .refused)
        #expect(Coding.failure { try json(after: [UInt8](repeating: 1, count: 5000), isList: true) }?.kind == .refused)
    }

    @Test("a whole value has no set field that its type neither reads nor writes")
    func wholeValues() throws {
        struct Item: Codable {
            enum CodingKeys: CodingKey { case id, unit }
            let unit = "kg"
            var id: Int
        }
        func decode(_ value: [[String: Int?]]) throws -> [Item] {
            try WireFormat.decodeWhole([Item].self, from: Coding.encode(value), context: nil, encodingContext: nil)
        }
        #expect(try decode([["id": 1, "unit": 2, "limit": nil]]).count == 1)
        #expect(
            Coding.failure { try decode([["id": 1], ["id": 2, "limit": 5]]) }?.description.hasSuffix("[1].limit")
                == true
        )
    }

    @Test("damaged stored bytes are refused, or rewritten into a valid value")
    func garbage() throws {
        struct Item: Codable { var id: Int, tag: String? }
        struct Wide: Codable { var id = 1, tag: String?, extra = [1, 2] }
        struct State<Element: Codable>: Codable {
            var count = 0, coupon: String?
            var list: [Element], named: [String: Element], pairs: [Bool: Element], tree: Coding.Tree
        }
        var random = TestRandom.seeded()
        var rewritten = 0
        for _ in 0..<3000 {
            let wide = State(
                list: [Wide(), Wide(id: 2)],
                named: ["a": Wide()],
                pairs: [true: Wide()],
                tree: .random(&random, depth: 0)
            )
            var writer = StoredForm<State<Wide>>()
            let valid = try Coding.encode(wide)
            var bytes = try writer.rewrite(valid)
            for _ in 0..<Int.random(in: 1...2, using: &random) {
                bytes[Int.random(in: bytes.indices, using: &random)] = bytes.randomElement(using: &random) ?? 0
            }
            _ = WireFormat.caseDigest(of: bytes)
            _ = try? WireFormat.decodeWhole(State<Item>.self, from: bytes, context: nil, encodingContext: nil)
            var form = StoredForm<State<Item>>()
            let rule = FieldRule(removed: [], isOlder: false)
            guard var state = try? form.open(bytes, rule: rule, defaults: { valid }) else { continue }
            state.count = 7
            state.list.reverse()
            guard let next = try? form.rewrite(Coding.encode(state)) else {
                continue
            }
            #expect(try Coding.decode(State<Item>.self, next).count == 7)
            rewritten += 1
        }
        #expect(rewritten > 100)
    }
}
