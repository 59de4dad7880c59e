import ConclavePlatform

#if os(Linux)
    public import Glibc
#else
    public import Darwin
#endif

extension UnsafeRawBufferPointer {
    /// Like `firstIndex(of:)`, but reads many bytes at a time.
    @inlinable
    package func offset(of byte: UInt8) -> Int? {
        guard let baseAddress else { return nil }
        // SAFETY: the search stays within the buffer.
        return memchr(baseAddress, Int32(byte), count).map { UnsafeRawPointer($0) - baseAddress }
    }

    /// Like `elementsEqual`, but reads many bytes at a time.
    @inlinable
    package func hasSameBytes(as other: UnsafeRawBufferPointer) -> Bool {
        guard count == other.count else { return false }
        guard let baseAddress, let otherAddress = other.baseAddress else { return true }
        // SAFETY: both buffers have `count` bytes.
        return memcmp(baseAddress, otherAddress, count) == 0
    }

    /// Call this before new memory is filled from start to end. Asks for huge pages if it is large, because a fault for
    /// each small page takes several times as long as copying the bytes.
    @inlinable
    package func prepareForFilling() {
        #if os(Linux)
            let page = 2 << 20
            guard count >= 4 * page, let baseAddress else { return }
            let skipped = -Int(bitPattern: baseAddress) & (page - 1)
            // SAFETY: the range lies within the buffer, and the advice changes no bytes. The kernel may refuse it.
            madvise(UnsafeMutableRawPointer(mutating: baseAddress + skipped), (count - skipped) & -page, MADV_HUGEPAGE)
        #endif
    }
}

/// The allocator of the C library.
package enum Allocator {
    /// Returns free memory to the operating system.
    package static func releaseFreePages() { conclave_release_free_pages() }

    /// Makes the threads of the process share at most `count` heaps. Has no effect on macOS.
    package static func limitHeaps(to count: Int) {
        #if os(Linux)
            conclave_limit_heaps(Int32(clamping: count))
        #endif
    }
}

extension String {
    /// The text before the first zero.
    init(zeroTerminated bytes: UnsafeRawBufferPointer) { self.init(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self) }
}
