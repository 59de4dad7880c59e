/// Reads the fields of frames, and checks each length before it is used.
struct RecordReader {
    // SAFETY: the caller keeps the bytes alive while it uses the reader and the slices that `take` returns.
    private let bytes: UnsafeRawBufferPointer
    private var offset = 0

    init(_ bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
    }

    var remaining: Int { bytes.count - offset }

    mutating func byte() throws(AssociationEnd) -> UInt8 {
        guard remaining > 0 else { throw .malformed("it ends in the middle of a record") }
        offset += 1
        return bytes[offset - 1]
    }

    /// Seven bits in each byte, lowest first. The top bit says that another byte follows.
    mutating func varint() throws(AssociationEnd) -> UInt64 {
        var (value, shift): (UInt64, UInt64) = (0, 0)
        while true {
            let byte = try byte()
            guard shift < 63 || byte <= 1 else { throw .malformed("a number has more than 64 bits") }
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
            shift += 7
        }
    }

    mutating func size(atMost limit: Int) throws(AssociationEnd) -> Int {
        let size = try varint()
        guard size <= limit else { throw .malformed("\(size) exceeds the limit of \(limit)") }
        return Int(size)
    }

    mutating func take(_ count: Int) throws(AssociationEnd) -> UnsafeRawBufferPointer {
        guard count <= remaining else { throw .malformed("it ends in the middle of a record") }
        offset += count
        return UnsafeRawBufferPointer(rebasing: bytes[offset - count..<offset])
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
    mutating func append(varint: UInt64) {
        var rest = varint
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(rest))
    }

    /// Cuts the text to `WireLimit.textBytes`.
    mutating func append(text: String) {
        let bytes = text.utf8.prefix(WireLimit.textBytes)
        append(varint: UInt64(bytes.count))
        append(contentsOf: bytes)
    }
}
