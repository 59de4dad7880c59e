#if os(Linux) && canImport(Glibc)
    import Glibc
#endif

extension UnsafeRawBufferPointer {
    /// Call this before new memory is filled from start to end. Asks for huge pages if it is large, because a fault for
    /// each small page takes several times as long as copying the bytes.
    package func prepareForFilling() {
        #if os(Linux) && canImport(Glibc)
            let page = 2 << 20
            guard count >= 4 * page, let baseAddress else { return }
            let skipped = -Int(bitPattern: baseAddress) & (page - 1)
            // SAFETY: the range lies within the buffer, and the advice changes no bytes. The kernel may refuse it.
            madvise(UnsafeMutableRawPointer(mutating: baseAddress + skipped), (count - skipped) & -page, MADV_HUGEPAGE)
        #endif
    }
}

extension [UInt8] {
    /// From this many bytes on, an array is worth saving a copy.
    static var largeCount: Int { 1024 }

    /// The caller must write all bytes before it reads one.
    init(unfilled count: Int) {
        self.init(unsafeUninitializedCapacity: count) { memory, filled in
            UnsafeRawBufferPointer(memory).prepareForFilling()
            filled = count
        }
    }

    init(copying bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= Self.largeCount else {
            self.init(bytes)
            return
        }
        self.init(unfilled: bytes.count)
        withUnsafeMutableBytes { $0.copyMemory(from: bytes) }
    }
}
