/// A compact binary form of `Codable` values that other builds of a program can read.
///
/// A value starts with a tag. Numbers are little-endian. A length has 7 bits in each of at most five bytes, lowest
/// first; the top bit says that another byte follows.
///
/// | tag | value | what follows |
/// |---|---|---|
/// | 00 to 7F | the integers 0 to 127 | |
/// | 80 to 8F | an integer n ≥ 0 | n in 1 to 16 bytes |
/// | 90 to 9F | an integer n < 0 | -1 - n in 1 to 16 bytes |
/// | A0, A1, A2 | nil, false, true | |
/// | A3, A4 | `Float`, `Double` | 4 or 8 bytes of IEEE 754 |
/// | A5 | string | length, UTF-8 |
/// | A6 | bytes | length, the bytes |
/// | A7 | list | length in bytes, values |
/// | A8 | record | length in bytes, fields |
///
/// A field is the length of its name, the name in UTF-8, and a value. If a name repeats, the last field counts. An enum
/// is a record with one field, which has the name of the case and holds a record of the payloads. Swift names payloads
/// without a label by their position: `_0`, `_1` and so on. A reader whose positions differ matches them in order. So
/// that it can count them, optional ones may be written as nil: see ``Payloads``.
///
/// A reader finds fields by name and skips the others. It reads a number as any type that holds it exactly, except a
/// floating-point number as an integer. It reads bytes as a list of integers, and the reverse.
///
/// Sets and dictionaries are written in their own order, so equal values can have different bytes.
package enum WireFormat {
    /// The version of the format. Values do not contain it: the connection or file that holds them must.
    package static var version: UInt8 { 1 }

    /// How many lists and records may contain each other. An enum with payloads takes two levels.
    package static var maximumDepth: Int { 64 }

    /// The size of the largest value, whatever limit the caller sets. Offsets therefore fit into an `Int32`.
    package static var maximumSizeBytes: Int { 1 << 30 }

    /// How many calls of `encode(to:)` or `init(from:)` may be active. This stops a type that recurses through single
    /// values, which add no level. A call takes about 2 KiB of stack in a debug build, and threads on macOS have 512.
    static var maximumCalls: Int { 160 }

    /// Appends `value` to `output`, in at most `limit` bytes. `wireContext(of:)` returns `context` meanwhile.
    ///
    /// Throws a ``CodingFailure``, and then leaves `output` as it was.
    package static func encode<T: Encodable>(
        _ value: T,
        into output: inout [UInt8],
        limit: Int,
        context: AnyObject?
    ) throws {
        try encode(value, into: &output, limit: limit, context: context, for: .transport)
    }

    @inline(__always)
    static func encode<T: Encodable>(
        _ value: T,
        into output: inout [UInt8],
        limit: Int = .max,
        context: AnyObject?,
        for purpose: Draft.Purpose
    ) throws {
        try Draft.with(limit: min(limit, maximumSizeBytes), context: context, for: purpose) { draft in
            do {
                try draft.put(value, in: Draft.root, name: nil)
                try draft.finish(into: &output)
            } catch {
                throw draft.explain(error)
            }
        }
    }

    /// Reads the one value that fills `bytes`. `wireContext(of:)` returns `context` meanwhile.
    ///
    /// The structure and depth of all of `bytes` are checked before memory is taken. Throws a ``CodingFailure``.
    package static func decode<T: Decodable>(
        _ type: T.Type,
        from bytes: UnsafeRawBufferPointer,
        context: AnyObject?
    ) throws -> T {
        try Reading(WireBytes(checking: bytes), context: context, log: nil).run(type)
    }
}

/// The context that was passed to ``WireFormat``, or nil if `encoder` belongs to another format.
package func wireContext(of encoder: some Encoder) -> AnyObject? { exactly(encoder, WireEncoder.self)?.draft.context }

/// The context that was passed to ``WireFormat``, or nil if `decoder` belongs to another format.
package func wireContext(of decoder: some Decoder) -> AnyObject? {
    exactly(decoder, WireDecoder.self)?.reading.context
}

/// The bytes at which `decoder` stands, without a copy. They are valid until the caller's `init(from:)` returns.
///
/// `decoder` must have a `wireContext`.
package func wireBytes(of decoder: some Decoder) throws -> UnsafeRawBufferPointer {
    guard let decoder = exactly(decoder, WireDecoder.self) else { preconditionFailure("not a decoder of WireFormat") }
    return try decoder.reading.readBytes(at: decoder.place)
}

/// Like `as?`, without a search at run time.
@inline(__always)
func exactly<Value, Wanted>(_ value: Value, _ type: Wanted.Type) -> Wanted? {
    // SAFETY: the cast is to the type that `Value` is.
    Value.self == type ? unsafeBitCast(value, to: type) : nil
}

/// A context that supplies `Decoder.userInfo`.
package protocol DecodingContext: AnyObject {
    var userInfo: [CodingUserInfoKey: Any] { get }
}

/// The first byte of a value. ``WireFormat`` has the table.
enum Tag {
    static var positive: UInt8 { 0x80 }
    static var negative: UInt8 { 0x90 }
    static var null: UInt8 { 0xA0 }
    static var no: UInt8 { 0xA1 }
    static var yes: UInt8 { 0xA2 }
    static var float: UInt8 { 0xA3 }
    static var double: UInt8 { 0xA4 }
    static var string: UInt8 { 0xA5 }
    static var bytes: UInt8 { 0xA6 }
    static var list: UInt8 { 0xA7 }
    static var record: UInt8 { 0xA8 }

    /// How many bytes follow a tag below `string`.
    static func width(_ tag: UInt8) -> Int {
        if tag < positive { return 0 }
        if tag < null { return Int(tag & 15) + 1 }
        return tag == float ? 4 : tag == double ? 8 : 0
    }

    /// The values of one type may have any tag of a family.
    static func family(of tag: UInt8) -> UInt8 {
        switch tag {
        case ..<null, float, double: positive
        case no: yes
        case bytes: list
        default: tag
        }
    }

    static func describe(_ tag: UInt8) -> String {
        switch tag {
        case ..<null: "an integer"
        case null: "nil"
        case no, yes: "a Boolean"
        case float, double: "a floating-point number"
        case string: "a string"
        case bytes: "bytes"
        case list: "a list"
        default: "a record"
        }
    }
}

/// A step of a coding path.
struct PathKey: CodingKey {
    /// The field that `superEncoder()` writes.
    static var superName: String { "super" }

    let stringValue: String
    let intValue: Int?

    init(stringValue: String) {
        self.stringValue = stringValue
        intValue = nil
    }
    init(intValue: Int) {
        stringValue = String(intValue)
        self.intValue = intValue
    }
}
