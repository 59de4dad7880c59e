/// A reusable block of bytes. Its address changes only when `require` or `shrink` reallocates it.
///
/// SAFETY: `bytes` is allocated and deallocated only here, and is valid while the object exists and is not reallocated.
/// Its users (`WriteAheadLog`, `SegmentReader`, the snapshot files) keep the object as long as they use a view of it.
final class RawStorage {
    private(set) var bytes: UnsafeMutableRawBufferPointer
    private let alignment: Int

    init(capacity: Int, alignment: Int = 16) {
        self.alignment = alignment
        bytes = .allocate(byteCount: capacity, alignment: alignment)
    }

    convenience init(zeros count: Int) {
        self.init(capacity: count)
        _ = bytes.initializeMemory(as: UInt8.self, repeating: 0)
    }

    deinit { bytes.deallocate() }

    /// Makes space for `count` bytes. Growing discards the content.
    func require(_ count: Int) {
        guard count > bytes.count else { return }
        bytes.deallocate()
        bytes = .allocate(byteCount: max(count, bytes.count * 2), alignment: alignment)
    }

    /// Frees memory after an unusually large use. Shrinking discards the content.
    func shrink(to count: Int) {
        guard bytes.count > count else { return }
        bytes.deallocate()
        bytes = .allocate(byteCount: count, alignment: alignment)
    }
}

extension UnsafeRawBufferPointer {
    @inline(__always)
    func integer<T: FixedWidthInteger>(at offset: Int, as type: T.Type = T.self) -> T {
        T(littleEndian: loadUnaligned(fromByteOffset: offset, as: T.self))
    }

    @inline(__always)
    func part(_ offset: Int, _ count: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: self[offset..<offset + count])
    }
}

extension UnsafeMutableRawBufferPointer {
    @inline(__always)
    func store<T: FixedWidthInteger>(_ value: T, at offset: Int) {
        storeBytes(of: value.littleEndian, toByteOffset: offset, as: T.self)
    }
}
