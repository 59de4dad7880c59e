/// Reads bytes from the front, and checks each length before it is used.
///
/// A method returns nil if too few bytes remain. Each format wraps a reader, and adds its fields, limits and errors.
/// Without `@usableFromInline`, other modules could not specialise a `package` type.
@frozen
@usableFromInline
package struct ByteReader<Bytes: RandomAccessCollection<UInt8>> where Bytes.Index == Int {
    @usableFromInline package let bytes: Bytes
    @usableFromInline var next: Int

    /// - Precondition: `bytes` are contiguous in memory.
    @inlinable
    package init(_ bytes: Bytes) {
        self.bytes = bytes
        next = bytes.startIndex
    }

    /// The index of the next byte.
    @inlinable package var position: Int { next }

    @inlinable package var remaining: Int { bytes.endIndex - next }

    @inlinable @inline(__always)
    package mutating func byte() -> UInt8? {
        guard next < bytes.endIndex else { return nil }
        defer { next += 1 }
        return bytes[next]
    }

    /// Skips `count` bytes, and returns their indices.
    @inlinable @inline(__always)
    package mutating func range(_ count: Int) -> Range<Int>? {
        guard count >= 0, count <= remaining else { return nil }
        next += count
        return next - count..<next
    }

    /// Passes the next `count` bytes to `read`.
    @inlinable @inline(__always)
    package mutating func take<Value>(_ count: Int, _ read: (UnsafeRawBufferPointer) -> Value) -> Value? {
        let start = next - bytes.startIndex
        guard range(count) != nil else { return nil }
        // SAFETY: the range was checked, and `read` does not keep the pointer.
        let value = bytes.withContiguousStorageIfAvailable {
            read(UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer($0)[start..<start + count]))
        }
        guard let value else { preconditionFailure("the bytes of a ByteReader are not contiguous") }
        return .some(value)
    }

    /// A little-endian integer.
    @inlinable @inline(__always)
    package mutating func integer<Number: FixedWidthInteger>(_: Number.Type) -> Number? {
        take(MemoryLayout<Number>.size) { Number(littleEndian: $0.loadUnaligned(as: Number.self)) }
    }

    /// See `Varint`.
    /// - Parameter allowsPadding: whether a last byte of zero is valid, although the number has a shorter encoding.
    @inlinable @inline(__always)
    package mutating func varint(allowsPadding: Bool) throws(Varint.Failure) -> UInt64 {
        guard let first = byte() else { throw .truncated }
        return first < 0x80 ? UInt64(first) : try longVarint(first, allowsPadding: allowsPadding)
    }

    @inlinable
    mutating func longVarint(_ first: UInt8, allowsPadding: Bool) throws(Varint.Failure) -> UInt64 {
        var number = UInt64(first & 0x7F)
        var shift = UInt64(7)
        while true {
            guard let byte = byte() else { throw .truncated }
            // The tenth byte holds one bit.
            guard shift < 63 || byte <= 1, byte != 0 || allowsPadding else { throw .invalid }
            number |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return number }
            shift += 7
        }
    }
}

extension ByteReader: Sendable where Bytes: Sendable {}
