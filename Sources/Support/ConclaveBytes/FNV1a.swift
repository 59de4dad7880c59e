/// The 64-bit FNV-1a hash (Fowler, Noll, Vo).
///
/// Unlike `Hasher`, it is the same in all processes and builds. Its values are stored, so it must never change. It does
/// not resist deliberate collisions.
@frozen
@usableFromInline
package struct FNV1a: Sendable {
    @usableFromInline package var value: UInt64

    @inlinable
    package init(salt: UInt64 = 0) { value = 0xCBF2_9CE4_8422_2325 ^ salt }

    /// Adds a byte, or a larger number in the same single step.
    @inlinable @inline(__always)
    package mutating func add(word: UInt64) { value = (value ^ word) &* 0x100_0000_01B3 }

    @inlinable @inline(__always)
    package mutating func add(_ bytes: some Sequence<UInt8>) { for byte in bytes { add(word: UInt64(byte)) } }

    /// Much faster than the generic method in a debug build.
    @inlinable @inline(__always)
    package mutating func add(_ bytes: UnsafeRawBufferPointer) {
        for index in 0..<bytes.count { add(word: UInt64(bytes[index])) }
    }
}
