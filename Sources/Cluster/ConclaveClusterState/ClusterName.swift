import ConclaveText

/// The name of an actor, a singleton or a group.
///
/// Names are compared as bytes, because the equality of strings depends on the Unicode version of each server.
/// The first 15 bytes are stored inline, so a short name needs no allocation.
@frozen
@usableFromInline
package struct ClusterName: Hashable, Comparable, Sendable, CustomStringConvertible {
    @usableFromInline package static let limitBytes = 255
    @usableFromInline static let headBytes = 15

    /// The first bytes, from the highest bits down and padded with zeros. The lowest byte of `low` is `count`.
    @usableFromInline let high: UInt64
    @usableFromInline let low: UInt64
    /// The other bytes. Invariant: not empty.
    @usableFromInline var tail: [UInt8]?

    /// Fails unless there are 1 to `limitBytes` bytes.
    @inlinable
    package init?(bytes: some Collection<UInt8>) {
        let count = bytes.count
        guard (1...Self.limitBytes).contains(count) else { return nil }
        var head: (UInt64, UInt64) = (0, 0)
        withUnsafeMutableBytes(of: &head) { $0.copyBytes(from: bytes.prefix(Self.headBytes)) }
        high = UInt64(bigEndian: head.0)
        low = UInt64(bigEndian: head.1) | UInt64(count)
        if count > Self.headBytes { tail = Array(bytes.dropFirst(Self.headBytes)) }
    }

    /// The number of bytes.
    @inlinable package var count: Int { Int(low & 0xFF) }

    /// See `MemoryCost`.
    @inlinable package var heapBytes: Int { MemoryCost.array(max(0, count - Self.headBytes)) }

    package var bytes: [UInt8] {
        var bytes: [UInt8] = []
        forEachPiece { bytes.append(contentsOf: $0) }
        return bytes
    }

    /// Passes all bytes to `body`, in order.
    @inlinable
    package func forEachPiece(_ body: (UnsafeRawBufferPointer) -> Void) {
        withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) {
            body(UnsafeRawBufferPointer(rebasing: $0[..<min(count, Self.headBytes)]))
        }
        tail?.withUnsafeBytes(body)
    }

    package var text: String {
        guard tail == nil else { return String(decoding: bytes, as: UTF8.self) }
        return withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) { String(decoding: $0[..<count], as: UTF8.self) }
    }

    /// - Parameter prefix: has 8 to 15 bytes.
    func starts(with prefix: ClusterName) -> Bool {
        count >= prefix.count && high == prefix.high && (low ^ prefix.low) >> (8 * (16 - prefix.count)) == 0
    }

    /// Quoted and escaped, for logs and errors.
    @usableFromInline package var description: String { text.jsonQuoted }

    /// A short hash that is the same in each process. Not stored.
    package var tag: UInt16 {
        var bits = high.mixed ^ low
        tail?.withUnsafeBytes { for byte in $0 { bits = bits &* 31 &+ UInt64(byte) } }
        return UInt16(truncatingIfNeeded: bits.mixed)
    }

    @inlinable
    package func hash(into hasher: inout Hasher) {
        hasher.combine(high)
        hasher.combine(low)
        tail?.withUnsafeBytes { hasher.combine(bytes: $0) }
    }

    @inlinable
    package static func == (a: Self, b: Self) -> Bool { a.high == b.high && a.low == b.low && a.tail == b.tail }

    /// The lexicographic order of the bytes.
    @inlinable
    package static func < (a: Self, b: Self) -> Bool {
        guard a.high == b.high, a.low >> 8 == b.low >> 8 else { return (a.high, a.low) < (b.high, b.low) }
        guard let first = a.tail, let second = b.tail else { return a.count < b.count }
        return first.lexicographicallyPrecedes(second)
    }
}
