#if os(Linux)
    import Glibc
#endif

/// Lets the heap grow in large steps while a thread allocates many values that it keeps.
///
/// Otherwise glibc grows a thread's heap page by page, each with a system call and a fault. That takes twice as long.
/// It changes no setting of the allocator, and has no effect on macOS.
package struct HeapGrowth: Sendable {
    /// Below the 128 KiB from which glibc maps a block separately, or returns it to the kernel.
    private static let stepBytes = 96 << 10

    /// What remains of the last step. Less than one step of data is not worth a system call.
    private var preparedBytes = stepBytes

    package init() {}

    /// Call this before the thread allocates about `bytes`.
    package mutating func expect(bytes: Int) {
        guard bytes > 0 else { return }
        if bytes > preparedBytes {
            Self.prepareStep()
            preparedBytes = Self.stepBytes
        }
        preparedBytes = max(0, preparedBytes - bytes)
    }

    /// Leaves a free block whose pages are present. The next allocations come from it.
    private static func prepareStep() {
        #if os(Linux)
            guard let block = malloc(stepBytes) else { return }
            let page = Int(getpagesize())
            let skipped = -Int(bitPattern: block) & (page - 1)
            // MADV_POPULATE_WRITE. Linux before 5.14 refuses it, and the pages then come with their first use.
            let populate: Int32 = 23
            // SAFETY: the range lies within the block, and the advice changes no bytes.
            if skipped < stepBytes { madvise(block + skipped, (stepBytes - skipped) & -page, populate) }
            free(block)
        #endif
    }
}
