/// A type with hand-written coding, which is faster and smaller than the coding that the compiler writes.
///
/// The type writes a sequence of values without names, and reads them in the same order. Each value can be of any
/// `Codable` type, including references to actors and replies.
///
/// ```swift
/// struct Move: CompactCodable {
///     var x: Int
///     var note: String?
///
///     func write(to writer: inout CompactWriter) throws {
///         try writer.write(x)
///         try writer.write(note)
///     }
///
///     init(reading reader: inout CompactReader) throws {
///         x = try reader.read()
///         note = reader.isAtEnd ? nil : try reader.read()
///     }
/// }
/// ```
///
/// To stay compatible with other builds, add optional values only at the end. An older build refuses a message in which
/// one is not nil, and a newer build checks ``CompactReader/isAtEnd``. An enum writes a number for its case first, and
/// throws if it reads an unknown one.
///
/// The protocol supplies `Codable`. Other formats, such as JSON, show the values as an array.
public protocol CompactCodable: Codable {
    /// Writes the parts of this value.
    func write(to writer: inout CompactWriter) throws

    /// Reads the parts in the order in which ``write(to:)`` wrote them.
    init(reading reader: inout CompactReader) throws
}

extension CompactCodable {
    /// Calls ``write(to:)``.
    @inlinable
    public func encode(to encoder: any Encoder) throws {
        var writer = CompactWriter(encoder)
        try write(to: &writer)
    }

    /// Calls ``init(reading:)``.
    @inlinable
    public init(from decoder: any Decoder) throws {
        var reader = try CompactReader(decoder)
        try self.init(reading: &reader)
    }
}

/// Takes the parts of a ``CompactCodable`` value.
public struct CompactWriter {
    private var container: any UnkeyedEncodingContainer

    @usableFromInline
    init(_ encoder: any Encoder) { container = encoder.unkeyedContainer() }

    /// Appends a value. Throws if the message becomes too large or too deep, or if the value's own coding throws.
    public mutating func write(_ value: some Encodable) throws { try container.encode(value) }
}

/// Returns the parts of a ``CompactCodable`` value.
public struct CompactReader {
    private var container: any UnkeyedDecodingContainer

    @usableFromInline
    init(_ decoder: any Decoder) throws { container = try decoder.unkeyedContainer() }

    /// Whether all values have been read.
    public var isAtEnd: Bool { container.isAtEnd }

    /// Reads the next value. Throws at the end, or if the value is of another type.
    public mutating func read<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        try container.decode(type)
    }
}
