package import RaftCore

/// Produces the bytes of a snapshot file, in order: any number of `write`, then `finish`.
///
/// Each method throws only the errors of the output.
package final class SnapshotEncoder {
    /// Takes the next bytes of the file. The memory is valid only during the call.
    package typealias Output = (UnsafeRawBufferPointer) throws -> Void

    private let output: Output
    private let seed: UInt32
    private var trailer: SnapshotTrailer
    private var section = SnapshotFormat.Section.state
    private var sizeBytes = 0
    /// The header and the first `chunkCount` bytes of the current chunk.
    private let chunk = RawStorage(capacity: SnapshotFormat.chunkHeaderSizeBytes + SnapshotFormat.chunkSizeBytes)
    private var chunkCount = 0

    /// Passes the file's header to `output`.
    package init(at position: LogPosition, of cluster: ClusterID, output: @escaping Output) throws {
        self.output = output
        trailer = SnapshotTrailer(position: position)
        let header = RawStorage(zeros: SnapshotFormat.headerSizeBytes)
        defer { withExtendedLifetime(header) {} }
        seed = SnapshotFormat.encodeHeader(position, cluster, into: header.bytes)
        try put(UnsafeRawBufferPointer(header.bytes))
    }

    /// Adds bytes of the state machine's state.
    package func write(_ bytes: UnsafeRawBufferPointer) throws { try write(bytes, to: .state) }

    @discardableResult
    package func finish(configuration: [UInt8], sessions: [UInt8]) throws -> SnapshotInfo {
        try write(configuration, to: .configuration)
        try write(sessions, to: .sessions)
        try flushChunk()
        let bytes = RawStorage(zeros: SnapshotFormat.trailerSizeBytes)
        defer { withExtendedLifetime(bytes) {} }
        let checksum = trailer.encode(into: bytes.bytes, seed: seed)
        try put(UnsafeRawBufferPointer(bytes.bytes))
        return SnapshotInfo(position: trailer.position, sizeBytes: sizeBytes, checksum: checksum)
    }

    func write(_ bytes: [UInt8], to section: SnapshotFormat.Section) throws {
        try bytes.withUnsafeBytes { try write($0, to: section) }
    }

    private func write(_ bytes: UnsafeRawBufferPointer, to section: SnapshotFormat.Section) throws {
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

    private func flushChunk() throws {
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

    private func put(_ bytes: UnsafeRawBufferPointer) throws {
        try output(bytes)
        sizeBytes += bytes.count
        trailer.totalChecksum = CRC32C.checksum(bytes, continuing: trailer.totalChecksum)
    }
}
