/// Writes and syncs one block of bytes at a time while the calling thread does other work.
package protocol BackgroundWriter: AnyObject {
    /// Offsets and lengths must be multiples of this. A power of two, at most 4,096.
    var sectorBytes: Int { get }

    /// Starts a write. Returns false if nothing was started; the caller then uses the `Disk`.
    ///
    /// - Parameter bytes: aligned to 4,096. They must stay valid and unchanged until `finish` returns.
    func start(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) -> Bool

    /// Returns when the write is on stable storage. After an error, the content of the file is unknown.
    func finish() throws(DiskError)

    /// Releases the file of the last write. No write changes the file after this returns.
    func closeFile()
}

/// Defers each write until `finish`. Works with any disk. For tests and simulations.
package final class DeferredWriter: BackgroundWriter {
    package let sectorBytes = 512
    private let disk: any Disk
    private let onStart: () -> Void
    // SAFETY: the caller of `start` keeps the bytes valid until `finish`.
    private var write: (file: DiskFile, offset: Int, bytes: UnsafeRawBufferPointer)?

    package init(_ disk: any Disk, onStart: @escaping () -> Void = {}) {
        self.disk = disk
        self.onStart = onStart
    }

    package func start(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) -> Bool {
        precondition(offset % sectorBytes == 0 && bytes.count % sectorBytes == 0, "a write of partial sectors")
        write = (file, offset, bytes)
        onStart()
        return true
    }

    package func finish() throws(DiskError) {
        guard let write = write.take() else { preconditionFailure("no write was started") }
        try disk.write(write.file, at: write.offset, write.bytes)
        try disk.sync(write.file)
    }

    package func closeFile() { write = nil }
}
