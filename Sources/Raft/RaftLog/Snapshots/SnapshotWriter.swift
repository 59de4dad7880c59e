import RaftCore

/// Writes a snapshot file: any number of `write`, then `finish`. Releasing it before `finish` removes the file.
package final class SnapshotWriter {
    /// Maximum unsynced bytes. One long sync at the end would delay the log's syncs.
    static let syncIntervalBytes = 8 << 20

    private let disk: any Disk
    private let name: String
    private let file: DiskFile
    private let seed: UInt32
    private var trailer: SnapshotTrailer
    private var section = SnapshotFormat.Section.state
    private var offset = 0
    private var syncedOffset = 0
    /// The header and the first `chunkCount` bytes of the current chunk.
    private let chunk = RawStorage(capacity: SnapshotFormat.chunkHeaderSizeBytes + SnapshotFormat.chunkSizeBytes)
    private var chunkCount = 0
    private var isOpen = true

    init(_ disk: any Disk, _ cluster: ClusterID, _ position: LogPosition) throws(LogError) {
        self.disk = disk
        name = SnapshotFormat.temporaryName(position)
        trailer = SnapshotTrailer(position: position)
        let header = RawStorage(zeros: SnapshotFormat.headerSizeBytes)
        seed = SnapshotFormat.encodeHeader(position, cluster, into: header.bytes)
        do {
            file = try disk.create(name)
        } catch {
            throw LogError(writing: error)
        }
        try put(UnsafeRawBufferPointer(header.bytes))
    }

    deinit { discard() }

    package func write(_ bytes: UnsafeRawBufferPointer) throws(LogError) { try write(bytes, to: .state) }

    package func write(_ bytes: [UInt8]) throws(LogError) { try write(bytes, to: .state) }

    /// Completes the file and makes it durable, for `WriteAheadLog.adopt`.
    package func finish(configuration: [UInt8], sessions: [UInt8]) throws(LogError) -> SealedSnapshot {
        try write(configuration, to: .configuration)
        try write(sessions, to: .sessions)
        try flushChunk()
        let bytes = RawStorage(zeros: SnapshotFormat.trailerSizeBytes)
        let checksum = trailer.encode(into: bytes.bytes, seed: seed)
        try put(UnsafeRawBufferPointer(bytes.bytes))
        // The name must be durable too, because the log will record the snapshot.
        do {
            try disk.sync(file)
            try disk.syncDirectory()
        } catch {
            throw LogError(writing: error)
        }
        isOpen = false
        disk.close(file)
        let info = SnapshotInfo(position: trailer.position, sizeBytes: offset, checksum: checksum)
        return SealedSnapshot(info: info, temporaryName: name)
    }

    /// Closes and removes the unfinished file. Does nothing after `finish`.
    package func discard() {
        guard isOpen else { return }
        isOpen = false
        disk.close(file)
        try? disk.remove(name)
    }

    private func write(_ bytes: [UInt8], to section: SnapshotFormat.Section) throws(LogError) {
        var failure: LogError?
        bytes.withUnsafeBytes { bytes in
            do throws(LogError) { try write(bytes, to: section) } catch { failure = error }
        }
        if let failure { throw failure }
    }

    private func write(_ bytes: UnsafeRawBufferPointer, to section: SnapshotFormat.Section) throws(LogError) {
        precondition(isOpen, "the snapshot is finished or discarded")
        if section != self.section { try flushChunk() }
        self.section = section
        switch section {
        case .state: trailer.stateBytes += bytes.count
        case .configuration: trailer.configurationBytes += bytes.count
        case .sessions: trailer.sessionsBytes += bytes.count
        }
        var done = 0
        while done < bytes.count {
            let count = min(bytes.count - done, SnapshotFormat.chunkSizeBytes - chunkCount)
            let place = SnapshotFormat.chunkHeaderSizeBytes + chunkCount
            UnsafeMutableRawBufferPointer(rebasing: chunk.bytes[place...]).copyMemory(from: bytes.part(done, count))
            chunkCount += count
            done += count
            if chunkCount == SnapshotFormat.chunkSizeBytes { try flushChunk() }
        }
    }

    private func flushChunk() throws(LogError) {
        guard chunkCount > 0 else { return }
        let size = SnapshotFormat.chunkHeaderSizeBytes
        let bytes = UnsafeRawBufferPointer(chunk.bytes).part(0, size + chunkCount)
        chunk.bytes.store(section.rawValue, at: 0)
        chunk.bytes.store(UInt32(chunkCount), at: 4)
        chunk.bytes.store(UInt32(truncatingIfNeeded: trailer.chunkCount), at: 8)
        let header = CRC32C.checksum(bytes.part(0, 12), continuing: seed)
        chunk.bytes.store(CRC32C.checksum(bytes.part(size, chunkCount), continuing: header), at: 12)
        trailer.chunkCount += 1
        chunkCount = 0
        try put(bytes)
    }

    private func put(_ bytes: UnsafeRawBufferPointer) throws(LogError) {
        do {
            try disk.write(file, at: offset, bytes)
            offset += bytes.count
            if offset - syncedOffset >= Self.syncIntervalBytes {
                try disk.sync(file)
                syncedOffset = offset
            }
        } catch {
            throw LogError(writing: error)
        }
        trailer.totalChecksum = CRC32C.checksum(bytes, continuing: trailer.totalChecksum)
    }
}

extension LogError {
    /// For write errors outside the log, which do not affect acknowledged data.
    init(writing error: DiskError) { self = error.isShortage ? .diskFull(error) : .io(error) }
}
