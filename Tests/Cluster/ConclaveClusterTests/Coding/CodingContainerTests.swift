import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@Suite("Coding: containers", .admitted(.computing))
struct CodingContainerTests {
    private typealias Key = Coding.Key
    private struct Refusal: Error {}

    private func write(_ body: @escaping (any Encoder) throws -> Void) throws -> [UInt8] {
        try Coding.encode(Coding.Writing(body: body))
    }

    @Test("nested containers and super encoders can be filled and read in any order")
    func outOfOrder() throws {
        let bytes = try write { encoder in
            var record = encoder.container(keyedBy: Key.self)
            let late = record.superEncoder()
            var odd = record.nestedUnkeyedContainer(forKey: "odd")
            var even = record.nestedUnkeyedContainer(forKey: "even")
            let first = odd.superEncoder()
            for number in 1..<200 {
                try even.encode(2 * number)
                try odd.encode(2 * number + 1)
                try record.encode(number, forKey: Key(stringValue: "n\(number)"))
            }
            #expect(odd.count == 200)
            try 1.encode(to: first)
            try "late".encode(to: late)
        }
        try Coding.read(bytes) { decoder in
            let record = try decoder.container(keyedBy: Key.self)
            var even = try record.nestedUnkeyedContainer(forKey: "even")
            #expect(even.count == 199 && record.allKeys.count == 202)
            #expect(try record.decode([Int].self, forKey: "odd") == Array(stride(from: 1, to: 400, by: 2)))
            #expect(try String(from: record.superDecoder()) == "late")
            for number in 1..<200 {
                #expect(try record.decode(Int.self, forKey: Key(stringValue: "n\(number)")) == number)
            }
            let first = try even.superDecoder()
            #expect(try even.decode(Int.self) == 4)
            #expect(try Int(from: first) == 2)
            #expect(!record.contains("n0"))
        }
    }

    @Test("a container that is requested again is the same container")
    func reopened() throws {
        let bytes = try write { encoder in
            for (name, field) in [("a", "x"), ("b", "x"), ("c", "x"), ("b", "y"), ("a", "y")] {
                var record = encoder.container(keyedBy: Key.self)
                var nested = record.nestedContainer(keyedBy: Key.self, forKey: Key(stringValue: name))
                try nested.encode(1, forKey: Key(stringValue: field))
            }
        }
        let expected = ["a": ["x": 1, "y": 1], "b": ["x": 1, "y": 1], "c": ["x": 1]]
        #expect(try Coding.decode([String: [String: Int]].self, bytes) == expected)
    }

    @Test("the last field of a name counts, in small and large records", arguments: [2, 40])
    func repeatedName(count: Int) throws {
        let bytes = try write { encoder in
            var record = encoder.container(keyedBy: Key.self)
            for number in 1...count { try record.encode(number, forKey: "a") }
            try record.encode(0, forKey: "b")
        }
        let unread = try Coding.read(bytes) { decoder throws in
            #expect(try decoder.container(keyedBy: Key.self).allKeys.map(\.stringValue) == ["a", "b"])
            #expect(try [String: Int](from: decoder) == ["a": count, "b": 0])
        }
        #expect(unread.isEmpty)
    }

    @Test("a list can mix runs of bytes with other elements")
    func mixedBytes() throws {
        let run: [UInt8] = [1, 200]
        let bytes = try write { encoder in
            var list = encoder.unkeyedContainer()
            try list.encode(contentsOf: run)
            try list.encode(-5)
            try list.encode(contentsOf: run)
            try list.encode(contentsOf: run.reversed().lazy.map { $0 })
            try list.encodeNil()
        }
        #expect(try Coding.decode([Int?].self, bytes) == [1, 200, -5, 1, 200, 200, 1, nil])
    }

    @Test("a value whose error is caught leaves nothing behind")
    func caughtError() throws {
        let failing = Coding.Writing { encoder in
            try [["partial"]].encode(to: encoder)
            throw Refusal()
        }
        let fallback = Coding.Writing { encoder in
            var single = encoder.singleValueContainer()
            do { try single.encode(failing) } catch { try single.encode(2) }
        }
        let bytes = try write { encoder in
            var list = encoder.unkeyedContainer()
            try list.encode(1)
            try? list.encode(failing)
            try list.encode(fallback)
            #expect(list.count == 2)
        }
        #expect(bytes == [0xA7, 2, 1, 2])
    }

    @Test("a failed read leaves a list at the same element")
    func retry() throws {
        try Coding.read(Coding.encode([["a"]])) { decoder in
            var list = try decoder.unkeyedContainer()
            #expect(throws: DecodingError.self) { try list.decode([Int].self) }
            #expect(throws: DecodingError.self) { try list.nestedContainer(keyedBy: Key.self) }
            #expect(try list.decodeNil() == false)
            #expect(try list.nestedUnkeyedContainer().count == 1)
            #expect(list.isAtEnd && list.currentIndex == 1)
            #expect(throws: DecodingError.self) { try list.decodeNil() }
        }
    }

    @Test("coders know their paths")
    func paths() throws {
        let bytes = try write { encoder in
            var record = encoder.container(keyedBy: Key.self)
            var list = record.nestedUnkeyedContainer(forKey: "a")
            try list.encode(0)
            var inner = list.nestedContainer(keyedBy: Key.self)
            #expect(inner.superEncoder(forKey: "b").codingPath.map(\.stringValue) == ["a", "1", "b"])
        }
        try Coding.read(bytes) { decoder in
            var list = try decoder.container(keyedBy: Key.self).nestedUnkeyedContainer(forKey: "a")
            _ = try list.decode(Int.self)
            let inner = try list.nestedContainer(keyedBy: Key.self)
            #expect(try inner.superDecoder(forKey: "b").codingPath.map(\.stringValue) == ["a", "1", "b"])
        }
    }

    @Test("two values in one place are an error")
    func conflict() {
        let failure = Coding.failure {
            try write { encoder in
                try 1.encode(to: encoder)
                _ = encoder.unkeyedContainer()
            }
        }
        #expect(failure?.kind == .refused)
    }

    @Test("encoding appends, and changes nothing if it fails")
    func appends() throws {
        var bytes: [UInt8] = [9]
        try WireFormat.encode([1], into: &bytes, limit: 3, context: nil)
        let refused = Coding.Writing { _ in throw Refusal() }
        let failure = Coding.failure { try WireFormat.encode([refused], into: &bytes, limit: 99, context: nil) }
        #expect(failure?.underlying is Refusal)
        #expect(Coding.failure { try WireFormat.encode([1], into: &bytes, limit: 2, context: nil) }?.kind == .tooLarge)
        #expect(bytes == [9, 0xA7, 1, 1])
    }

    @Test("only this format's coders have a context")
    func context() throws {
        final class Marker {}
        let marker = Marker()
        var seen: [Bool] = []
        let value = [Coding.Writing { seen.append(wireContext(of: $0) === marker) }]
        var bytes: [UInt8] = []
        try WireFormat.encode(value, into: &bytes, limit: 99, context: marker)
        _ = try JSONEncoder().encode(value)
        #expect(seen == [true, false])
    }

    @Test("a coder that is kept beyond its value throws and reads no memory")
    func keptCoders() throws {
        var encoder: (any Encoder)?
        _ = try Coding.encode(["kept": Coding.Writing { encoder = $0 }])
        _ = try Coding.encode(["next": Coding.Writing { _ in }])
        #expect(encoder?.codingPath.map(\.stringValue) == ["kept"])
        #expect(throws: CodingFailure.self) { try 1.encode(to: encoder!) }
        var record: KeyedDecodingContainer<Key>?
        try Coding.read(Coding.encode(["a": 1])) { record = try $0.container(keyedBy: Key.self) }
        #expect(throws: CodingFailure.self) { try record?.decode(Int.self, forKey: "a") }
        #expect(record?.allKeys.count == 0)
    }
}
