package import ConclaveSystem

/// Writes and syncs asynchronously in the kernel, bypassing the page cache.
package final class DirectWriter: BackgroundWriter {
    package let sectorBytes: Int
    private let disk: PosixDisk
    private let writes: DirectWrites
    /// The file of the last write, opened for direct access.
    private var direct: DiskFile?
    /// The length of the write in progress.
    private var lengthBytes: Int?

    /// Returns nil if the log's disk or the kernel does not support direct writes.
    ///
    /// - Parameter signal: signalled when a write has ended. The caller keeps it open.
    package init?(for log: WriteAheadLog, signal: EventCounter) {
        guard let disk = log.disk as? PosixDisk,
            let file = DirectWrites.open(log.files.active.file.name, in: disk.directory)
        else { return nil }
        defer { file.close() }
        // A direct read fails if it is shorter than a sector.
        let page = RawStorage(capacity: 4096, alignment: 4096)
        defer { withExtendedLifetime(page) {} }
        let sector = [512, 4096].first { size in
            (try? file.read(at: 0, into: UnsafeMutableRawBufferPointer(rebasing: page.bytes[..<size]))) == size
        }
        guard let sector, let writes = DirectWrites(signal: signal) else { return nil }
        self.disk = disk
        self.writes = writes
        sectorBytes = sector
    }

    deinit { closeFile() }

    package func start(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) -> Bool {
        guard let descriptor = direct?.descriptor ?? DirectWrites.open(file.name, in: disk.directory) else {
            return false
        }
        if let direct { precondition(direct.name == file.name, "the previous file was not closed") }
        direct = DiskFile(number: descriptor.rawValue, name: file.name)
        guard writes.start(descriptor, at: offset, bytes) else { return false }
        lengthBytes = bytes.count
        return true
    }

    package func finish() throws(DiskError) {
        guard let expected = lengthBytes.take() else { preconditionFailure("no write was started") }
        let written = try disk.perform(.write, direct?.name, writes.finish())
        guard written == expected else { throw disk.failure(.write, direct?.name, .ioError) }
    }

    package func closeFile() {
        if lengthBytes != nil { try? finish() }
        if let file = direct.take() { disk.close(file) }
    }
}
