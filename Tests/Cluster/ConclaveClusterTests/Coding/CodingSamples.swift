import ConclaveCoding
import Foundation

/// Types and helpers for the tests of the format.
enum Coding {
    static func encode(_ value: some Encodable, limit: Int = 1 << 24) throws -> [UInt8] {
        var bytes: [UInt8] = []
        try WireFormat.encode(value, into: &bytes, limit: limit, context: nil)
        return bytes
    }

    static func decode<T: Decodable>(_ type: T.Type, _ bytes: [UInt8]) throws -> T {
        try bytes.withUnsafeBytes { try WireFormat.decode(type, from: $0, context: nil) }
    }

    /// What a build with `type` reads from a build that wrote `value`.
    static func convert<T: Decodable>(_ value: some Encodable, to type: T.Type) throws -> T {
        try decode(type, encode(value))
    }

    static func unread(_ type: (some Decodable).Type, _ bytes: [UInt8]) throws -> [String] {
        var unread: [String] = []
        _ = try bytes.withUnsafeBytes { try WireFormat.decode(type, from: $0, context: nil, unread: &unread) }
        return unread
    }

    static func failure(_ body: () throws -> Any) -> CodingFailure? {
        do { _ = try body() } catch { return error as? CodingFailure }
        return nil
    }

    /// A string, bytes, list or record with this content.
    static func wrap(_ tag: UInt8, _ content: [UInt8]) -> [UInt8] {
        var bytes = [tag]
        var rest = content.count
        while rest >= 128 {
            bytes.append(UInt8(rest % 128 + 128))
            rest /= 128
        }
        return bytes + [UInt8(rest)] + content
    }

    struct Key: CodingKey, ExpressibleByStringLiteral {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init(stringLiteral: String) { stringValue = stringLiteral }
        init?(intValue: Int) { nil }
    }

    /// Encodes itself with a closure.
    struct Writing: Encodable {
        let body: (any Encoder) throws -> Void

        func encode(to encoder: any Encoder) throws { try body(encoder) }
    }

    /// Calls `body` with a decoder of `bytes`, and returns what it left unread.
    @discardableResult
    static func read(_ bytes: [UInt8], _ body: @escaping (any Decoder) throws -> Void) throws -> [String] {
        final class Script {
            let body: (any Decoder) throws -> Void
            init(_ body: @escaping (any Decoder) throws -> Void) { self.body = body }
        }
        struct Scripted: Decodable {
            init(from decoder: any Decoder) throws { try (wireContext(of: decoder) as! Script).body(decoder) }
        }
        var unread: [String] = []
        _ = try bytes.withUnsafeBytes {
            try WireFormat.decode(Scripted.self, from: $0, context: Script(body), unread: &unread)
        }
        return unread
    }

    enum Colour: String, Codable { case red, green }

    struct Nothing: Codable, Equatable {}

    struct Move: CompactCodable, Equatable {
        var x: Int
        var note: String?

        init(x: Int, note: String?) {
            self.x = x
            self.note = note
        }

        func write(to writer: inout CompactWriter) throws {
            try writer.write(x)
            try writer.write(note)
        }

        init(reading reader: inout CompactReader) throws {
            x = try reader.read()
            note = reader.isAtEnd ? nil : try reader.read()
        }
    }

    /// Has a case for each shape that the format treats differently.
    indirect enum Tree: Codable, Equatable {
        case leaf
        case numbers(Int, UInt8, wide: Int128?)
        case real(Double, Float)
        case text(String, Colour?)
        case bytes([UInt8], Data)
        case list([Tree?])
        case table([String: Tree], [Int: Bool])
        case move(Move, Range<Int>, Nothing)

        static func random(_ random: inout some RandomNumberGenerator, depth: Int = 3) -> Tree {
            func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &random) }
            func number() -> Int { Int(truncatingIfNeeded: random.next()) >> below(64) }
            func bytes() -> [UInt8] { (0..<below(150)).map { _ in UInt8(below(256)) } }
            func text() -> String { String(decoding: bytes().prefix(below(2) * 100 + 3), as: UTF8.self) }
            func child() -> Tree { .random(&random, depth: depth - 1) }
            switch below(depth == 0 ? 6 : 10) {
            case 0: return .leaf
            case 1: return .numbers(number(), UInt8(below(256)), wide: Int128(number()) << below(64))
            case 2: return .real(Double(number()) / 7, Float(number()))
            case 3: return .text(text(), below(2) == 0 ? nil : .green)
            case 4: return .bytes(bytes(), Data(bytes()))
            case 5: return .move(Move(x: number(), note: text()), -3..<below(9), Nothing())
            case 6, 7: return .list((0..<below(5)).map { _ in below(4) == 0 ? nil : child() })
            default:
                let flags = Dictionary(uniqueKeysWithValues: (0..<below(24)).map { ($0, below(2) == 0) })
                return .table([text(): child()], flags)
            }
        }
    }
}
