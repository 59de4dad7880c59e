import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@Suite("Coding: values and other builds", .admitted(.computing))
struct CodingValueTests {
    private func roundTrip<T: Codable & Equatable>(_ values: T..., at place: SourceLocation = #_sourceLocation) throws {
        #expect(try Coding.convert(values, to: [T].self) == values, sourceLocation: place)
        for value in values {
            #expect(try Coding.convert(value, to: T.self) == value, sourceLocation: place)
            let bytes = try Coding.encode(Box(value: value))
            #expect(try Coding.decode(Box<T>.self, bytes).value == value, sourceLocation: place)
            #expect(try Coding.unread(Box<T>.self, bytes).isEmpty, sourceLocation: place)
        }
    }

    private struct Box<Value: Codable>: Codable { let value: Value }

    @Test("the bytes of version 1 stay as they are")
    func fixture() throws {
        enum Message: Codable, Equatable {
            case put(Int, [Int?], on: Bool, s: String, b: [UInt8], d: Data, f: Float, g: Double, m: Coding.Move)
        }
        let message = Message.put(
            300,
            [5, -1, nil, -257],
            on: true,
            s: "é",
            b: [1, 255],
            d: Data([200]),
            f: 1,
            g: -2,
            m: Coding.Move(x: 128, note: nil)
        )
        let hex = """
            a8 46 03 70 75 74 a8 40  02 5f 30 81 2c 01  02 5f 31 a7 07 05 90 00 a0 91 00 01  02 6f 6e a2
            01 73 a5 02 c3 a9  01 62 a6 02 01 ff  01 64 a6 01 c8  01 66 a3 00 00 80 3f
            01 67 a4 00 00 00 00 00 00 00 c0  01 6d a7 03 80 80 a0
            """
        var bytes = hex.split(whereSeparator: \.isWhitespace).map { UInt8($0, radix: 16)! }
        #expect(WireFormat.version == 1)
        #expect(try Coding.encode(message) == bytes)
        #expect(try Coding.decode(Message.self, bytes) == message)
        bytes = Array(repeating: 7, count: 300)
        let long: [UInt8] = [0xA6, 0xAC, 0x02] + bytes
        #expect(try Coding.encode(bytes) == long)
        #expect(try Coding.encode(false) == [0xA1])
    }

    @Test("large arrays of bytes keep their places, and count against the limit")
    func largeBytes() throws {
        struct Parts: Codable, Equatable {
            var before = 1
            var lists = [1023, 1024, 0, 5000].map(RemoteDesk.pattern)
            var field: [UInt8]? = RemoteDesk.pattern(9 << 20)
            var after = "x"
        }
        let parts = Parts()
        var bytes: [UInt8] = []
        try WireFormat.encode(parts, into: &bytes, limit: .max, context: nil)
        let read = try Coding.decode(Parts.self, bytes)
        let isWhole =
            read.lists == parts.lists && read.field?.count == 9 << 20 && RemoteDesk.isPattern(read.field ?? [])
        #expect(isWhole)
        #expect(read.before == 1)
        #expect(read.after == "x")
        var output: [UInt8] = []
        #expect(throws: CodingFailure.self) {
            try WireFormat.encode(parts, into: &output, limit: bytes.count - 1, context: nil)
        }
    }

    private struct Tagged<Tag>: Codable { var number: Int }

    /// Of these 255 types, some share a slot in the table of containers.
    @Test("each type of keys gets its own containers")
    func manyKeyTypes() throws {
        func convert<Tag>(_: Tag.Type, _ number: Int) throws {
            let read = try Coding.convert(Tagged<Tag>(number: number), to: Tagged<Tag>.self)
            #expect(read.number == number)
            guard number < 8 else { return }
            try convert([Tag].self, number + 1)
            try convert(Tag?.self, number + 1)
        }
        try convert(Int.self, 1)
    }

    @Test("integers of each type survive at each width")
    func integers() throws {
        func check<T: FixedWidthInteger & Codable>(_: T.Type) throws {
            for shift in 0..<T.bitWidth { try roundTrip(T.max >> shift, T.min >> shift, T(1) << shift) }
        }
        let types: [any (FixedWidthInteger & Codable).Type] = [
            Int.self, Int8.self, Int16.self, Int32.self, Int64.self, Int128.self,
            UInt.self, UInt8.self, UInt16.self, UInt32.self, UInt64.self, UInt128.self,
        ]
        for type in types { try check(type) }
    }

    @Test("values of the standard library and of Foundation survive")
    func shapes() throws {
        try roundTrip(true, false)
        try roundTrip(0.1, .infinity, Double.leastNonzeroMagnitude)
        try roundTrip(Float(0.1), -.infinity)
        #expect(try Coding.convert(Double.nan, to: Double.self).isNaN)
        #expect(try Coding.convert(-0.0, to: Double.self).sign == .minus)
        try roundTrip("", "\0", "\u{FEFF}é👩‍👩‍👧", String(repeating: "x", count: 20_000))
        try roundTrip([UInt8](), [0, 127, 128, 255])
        try roundTrip(Data(), Data([0, 255]), Data(repeating: 200, count: 70_000).dropFirst())
        try roundTrip(Int?.none, 4)
        try roundTrip([[Int?]](), [[], [nil, 1]])
        try roundTrip(Set([1, 2, 3]))
        try roundTrip(["": 1, "é": 2], [:])
        try roundTrip([1.5: "a", 2.5: "b"])
        try roundTrip(Coding.Nothing())
        try roundTrip(Duration.milliseconds(-1500))
        try roundTrip(Date(timeIntervalSince1970: 1.25))
        try roundTrip(UUID())
        try roundTrip(URL(string: "file:///a?b")!)
        try roundTrip(Decimal(string: "-12.345")!)
    }

    @Test("random values survive, are read whole, and fit exactly into their size")
    func randomValues() throws {
        var random = TestRandom.seeded()
        for _ in 0..<testSize(quick: 100, full: 400) {
            let tree = Coding.Tree.random(&random)
            let bytes = try Coding.encode(tree)
            #expect(try Coding.decode(Coding.Tree.self, bytes) == tree)
            #expect(try Coding.unread(Coding.Tree.self, bytes).isEmpty)
            #expect(try Coding.encode(tree, limit: bytes.count) == bytes)
            #expect(Coding.failure { try Coding.encode(tree, limit: bytes.count - 1) }?.kind == .tooLarge)
        }
    }

    @Test("another build may add, remove and reorder fields and cases")
    func otherBuilds() throws {
        enum Old: Codable, Equatable { case stop, pay(amount: Int32, to: String, tags: [String]?) }
        enum New: Codable, Equatable { case refund(Int), pay(memo: String?, to: String, amount: Int), stop }
        let old = Old.pay(amount: 5, to: "bob", tags: ["a"])
        #expect(try Coding.convert(old, to: New.self) == .pay(memo: nil, to: "bob", amount: 5))
        let new = New.pay(memo: "rent", to: "bob", amount: 5)
        #expect(try Coding.convert(new, to: Old.self) == .pay(amount: 5, to: "bob", tags: nil))
        #expect(try Coding.convert(Old.stop, to: New.self) == .stop)

        let unknown = Coding.failure { try Coding.convert([New.stop, .refund(1)], to: [Old].self) }
        #expect(unknown?.kind == .mismatch)
        #expect(unknown?.description == "Old has no case \"refund\" at [1]")
        let large = Coding.failure { try Coding.convert(New.pay(memo: nil, to: "", amount: 1 << 31), to: Old.self) }
        #expect(large?.description == "the number does not fit into Int32 at pay.amount")
        let missing = Coding.failure { try Coding.convert(["pay": ["amount": 1]], to: Old.self) }
        #expect(missing?.description == "the field \"to\" is missing at pay")
        let wrong = Coding.failure { try Coding.convert(["pay": ["amount": "1"]], to: Old.self) }
        #expect(wrong?.description == "expected an integer, found a string at pay.amount")
    }

    @Test("a number is read as any type that holds it exactly")
    func conversions() throws {
        let numbers: [Int128] = [0, 127, 128, 255, 256, -1, -128, -129, 1 << 63, -(1 << 63), 1 << 64, .min, .max]
        for number in numbers {
            #expect((try? Coding.convert(number, to: Int8.self)) == Int8(exactly: number))
            #expect((try? Coding.convert(number, to: UInt8.self)) == UInt8(exactly: number))
            #expect((try? Coding.convert(number, to: Int.self)) == Int(exactly: number))
            #expect((try? Coding.convert(number, to: UInt64.self)) == UInt64(exactly: number))
            #expect((try? Coding.convert(number, to: Double.self)) == Double(exactly: number))
        }
        #expect(try Coding.convert(Float(0.1), to: Double.self) == Double(Float(0.1)))
        #expect(try Coding.convert(0.5, to: Float.self) == 0.5)
        #expect(Coding.failure { try Coding.convert(0.1, to: Float.self) }?.kind == .mismatch)
        #expect(Coding.failure { try Coding.convert(1.0, to: Int.self) }?.kind == .mismatch)
    }

    @Test("bytes, Data and lists of integers are read as each other")
    func bytesAndLists() throws {
        let bytes: [UInt8] = [0, 0xA0, 255]
        #expect(try Coding.convert(bytes, to: [Int?].self) == [0, 0xA0, 255])
        #expect(try Coding.convert(bytes, to: Data.self) == Data(bytes))
        #expect(try Coding.convert(Data(bytes), to: [UInt8].self) == bytes)
        #expect(try Coding.convert([0, 0xA0, 255], to: [UInt8].self) == bytes)
        #expect(try Coding.convert([0, 0xA0, 255], to: Data.self) == Data(bytes))
        #expect(Coding.failure { try Coding.convert([256], to: Data.self) }?.kind == .mismatch)
        let narrow = Coding.failure { try Coding.convert(bytes, to: [Int8].self) }
        #expect(narrow?.description == "the number does not fit into Int8 at [1]")
    }

    @Test("hand-written coding tolerates values at the end, and works with JSON")
    func handWritten() throws {
        struct Longer: CompactCodable {
            init() {}
            init(reading reader: inout CompactReader) throws {}
            func write(to writer: inout CompactWriter) throws {
                try writer.write(1)
                try writer.write("a")
                try writer.write(Coding.Tree.leaf)
            }
        }
        let move = Coding.Move(x: 1, note: "a")
        #expect(try Coding.convert(Longer(), to: Coding.Move.self) == move)
        #expect(try Coding.unread(Coding.Move.self, Coding.encode(Longer())) == ["[2]"])
        #expect(try Coding.convert([1], to: Coding.Move.self) == Coding.Move(x: 1, note: nil))
        #expect(Coding.failure { try Coding.convert([Int](), to: Coding.Move.self) }?.kind == .mismatch)
        let json = try JSONEncoder().encode(move)
        #expect(String(decoding: json, as: UTF8.self) == "[1,\"a\"]")
        #expect(try JSONDecoder().decode(Coding.Move.self, from: json) == move)
    }

    @Test("fields that a type does not read are reported, at most 16")
    func unreadFields() throws {
        struct Old: Codable { let id: Int }
        struct New: Codable { var id = 1, colour = "red", extra = Coding.Nothing() }
        let bytes = try Coding.encode(["items": [New(), New()]])
        let paths = ["items[0].colour", "items[0].extra", "items[1].colour", "items[1].extra"]
        #expect(try Coding.unread([String: [Old]].self, bytes) == paths)
        #expect(try Coding.unread([String: [New]].self, bytes).isEmpty)
        #expect(try Coding.unread([Old].self, Coding.encode(Array(repeating: New(), count: 50))).count == 16)
        #expect(try Coding.unread(Old.self, Coding.encode(["id": 1, "a\n": nil])) == ["a\\n"])
        #expect(try Coding.unread(Coding.Move.self, [0xA6, 1, 5]).isEmpty)
    }

    @Test("a value is unread if the type only looked at it, or caught its error")
    func unreadAfterFallback() throws {
        let bytes = try Coding.encode(["colour": "blue"])
        let caught = try Coding.read(bytes) { decoder in
            let record = try decoder.container(keyedBy: Coding.Key.self)
            #expect(record.contains("colour") && record.allKeys.count == 1)
            #expect((try? record.decodeIfPresent(Coding.Colour.self, forKey: "colour")) == nil)
        }
        #expect(caught == ["colour"])
        let partly = try Coding.read([0xA6, 2, 1, 2]) { decoder in
            var list = try decoder.unkeyedContainer()
            _ = try list.decode(UInt8.self)
        }
        #expect(partly == ["self"])
    }
}
