import ConclaveBytes

/// Reads the fields of frames, and checks each length before it is used.
struct RecordReader {
    // SAFETY: the caller keeps the bytes alive while it uses the reader and the slices that `take` returns.
    private var reader: ByteReader<UnsafeRawBufferPointer>

    private static var truncated: AssociationEnd { .malformed("it ends in the middle of a record") }

    init(_ bytes: UnsafeRawBufferPointer) { reader = ByteReader(bytes) }

    var remaining: Int { reader.remaining }

    mutating func byte() throws(AssociationEnd) -> UInt8 {
        guard let byte = reader.byte() else { throw Self.truncated }
        return byte
    }

    mutating func varint() throws(AssociationEnd) -> UInt64 {
        do { return try reader.varint(allowsPadding: true) } catch {
            throw error == .truncated ? Self.truncated : .malformed("a number has more than 64 bits")
        }
    }

    mutating func size(atMost limit: Int) throws(AssociationEnd) -> Int {
        let size = try varint()
        guard size <= limit else { throw .malformed("\(size) exceeds the limit of \(limit)") }
        return Int(size)
    }

    mutating func take(_ count: Int) throws(AssociationEnd) -> UnsafeRawBufferPointer {
        guard let range = reader.range(count) else { throw Self.truncated }
        return UnsafeRawBufferPointer(rebasing: reader.bytes[range])
    }

    mutating func text() throws(AssociationEnd) -> String {
        String(decoding: try take(size(atMost: WireLimit.textBytes)), as: UTF8.self)
    }

    mutating func choice<Choice: RawRepresentable<UInt8>>() throws(AssociationEnd) -> Choice {
        let tag = try byte()
        guard let choice = Choice(rawValue: tag) else { throw .malformed("a record has the unknown tag \(tag)") }
        return choice
    }
}

extension [UInt8] {
    mutating func append(varint: UInt64) { Varint.write(varint) { append($0) } }

    /// Cuts the text to `WireLimit.textBytes`.
    mutating func append(text: String) {
        let bytes = text.utf8.prefix(WireLimit.textBytes)
        append(varint: UInt64(bytes.count))
        append(contentsOf: bytes)
    }
}
