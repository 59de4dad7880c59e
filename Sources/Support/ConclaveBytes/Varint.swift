/// Numbers of variable length: seven bits in each byte, lowest first. The top bit says that another byte follows.
@usableFromInline
package enum Varint {
    /// Why `ByteReader.varint` found no number.
    @frozen
    @usableFromInline
    package enum Failure: Error {
        case truncated
        /// The number has more than 64 bits, or has padding that the format forbids.
        case invalid
    }

    /// Passes the 1 to 10 bytes of the shortest encoding to `write`.
    @inlinable @inline(__always)
    package static func write(_ number: UInt64, to write: (UInt8) -> Void) {
        var rest = number
        while rest >= 0x80 {
            write(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        write(UInt8(truncatingIfNeeded: rest))
    }
}
