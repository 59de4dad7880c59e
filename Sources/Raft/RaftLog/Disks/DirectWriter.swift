#if os(Linux)

    import ConclavePlatform
    import Glibc

    /// Writes and syncs asynchronously in the kernel, bypassing the page cache.
    package final class DirectWriter: BackgroundWriter {
        package let sectorBytes: Int
        private let disk: PosixDisk
        private let context: UInt
        private let signal: Int32
        /// The file of the last write, opened for direct access.
        private var direct: DiskFile?
        /// The length of the write in progress.
        private var lengthBytes: Int?

        /// Returns nil if the log's disk or the kernel does not support direct writes.
        ///
        /// - Parameter signal: an eventfd that is signalled when a write has ended. The caller keeps it open.
        package init?(for log: WriteAheadLog, signal: Int32) {
            guard let disk = log.disk as? PosixDisk else { return nil }
            let file = conclave_open_direct(disk.directory, log.files.active.file.name)
            guard file >= 0 else { return nil }
            defer { close(file) }
            // A direct read fails if it is shorter than a sector.
            let page = RawStorage(capacity: 4096, alignment: 4096)
            defer { withExtendedLifetime(page) {} }
            guard let sector = [512, 4096].first(where: { pread(file, page.bytes.baseAddress, $0, 0) == $0 }) else {
                return nil
            }
            let context = conclave_aio_create()
            guard context != 0 else { return nil }
            self.disk = disk
            self.context = context
            self.signal = signal
            sectorBytes = sector
        }

        deinit {
            closeFile()
            conclave_aio_destroy(context)
        }

        package func start(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) -> Bool {
            let descriptor = direct?.number ?? conclave_open_direct(disk.directory, file.name)
            guard descriptor >= 0 else { return false }
            precondition(direct?.name ?? file.name == file.name, "the previous file was not closed")
            direct = DiskFile(number: descriptor, name: file.name)
            guard conclave_aio_write(context, descriptor, bytes.baseAddress, bytes.count, Int64(offset), signal) == 0
            else { return false }
            lengthBytes = bytes.count
            return true
        }

        package func finish() throws(DiskError) {
            guard let expected = lengthBytes.take() else { preconditionFailure("no write was started") }
            let result = conclave_aio_wait(context)
            if result != expected { throw disk.failure(.write, direct?.name, result < 0 ? Int32(-result) : EIO) }
        }

        package func closeFile() {
            if lengthBytes != nil { try? finish() }
            if let file = direct.take() { disk.close(file) }
        }
    }

#endif
