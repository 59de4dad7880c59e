import ConclavePlatform

/// Has the kernel write to stable storage in the background, one write at a time and without the page cache.
package final class DirectWrites {
    private let context: UInt
    private let signal: EventCounter

    /// Opens a file for `start`. Nil if that fails, or if the file system would not write in the background.
    package static func open(_ name: String, in directory: FileDescriptor) -> FileDescriptor? {
        try? FileDescriptor(checked { conclave_open_direct(directory.rawValue, name) })
    }

    /// Nil if the kernel refuses.
    ///
    /// - Parameter signal: signalled when a write has ended. The caller keeps it open.
    package init?(signal: EventCounter) {
        let context = conclave_aio_create()
        guard context != 0 else { return nil }
        self.context = context
        self.signal = signal
    }

    deinit { conclave_aio_destroy(context) }

    /// Returns false if nothing was started. Otherwise `bytes` must stay valid until `finish` has returned.
    package func start(_ file: FileDescriptor, at offset: Int, _ bytes: UnsafeRawBufferPointer) -> Bool {
        let signal = signal.descriptor.rawValue
        return conclave_aio_write(context, file.rawValue, bytes.baseAddress, bytes.count, Int64(offset), signal) == 0
    }

    /// Waits for the write. Returns the number of bytes written.
    package func finish() throws(Errno) -> Int {
        let result = conclave_aio_wait(context)
        guard result >= 0 else { throw Errno(Int32(-result)) }
        return Int(result)
    }
}
