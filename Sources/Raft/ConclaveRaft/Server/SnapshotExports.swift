import ConclaveRaftLog

/// A snapshot file that a client can download.
package struct SnapshotExport: Sendable {
    package let id: Int
    package let sizeBytes: Int
}

/// The snapshot files that clients are downloading for backups.
///
/// An open file stays readable, and keeps its disk space, when a newer snapshot replaces it. So a download ends with
/// its last chunk, after a whole `idleInterval` without a read, or when more than `limit` are open.
struct SnapshotExports {
    static let limit = 4
    static let chunkSizeBytes = 1 << 20
    static let idleInterval = Duration.seconds(60)

    private struct Download {
        let id: Int
        let reader: SnapshotReader
        var isIdle = false
    }

    /// The least recently used comes first.
    private var downloads: [Download] = []
    private var lastID = 0

    mutating func open(_ reader: SnapshotReader) -> SnapshotExport {
        if downloads.count == Self.limit { downloads.removeFirst() }
        lastID += 1
        downloads.append(Download(id: lastID, reader: reader))
        return SnapshotExport(id: lastID, sizeBytes: reader.info.sizeBytes)
    }

    /// Nil if the download has ended, the offset is outside the file, or the file is damaged.
    mutating func read(_ id: Int, at offset: Int) -> [UInt8]? {
        guard let place = downloads.firstIndex(where: { $0.id == id }) else { return nil }
        let reader = downloads.remove(at: place).reader
        guard (0..<reader.info.sizeBytes).contains(offset),
            let chunk = try? reader.bytes(at: offset, count: Self.chunkSizeBytes)
        else { return nil }
        if offset + chunk.count < reader.info.sizeBytes { downloads.append(Download(id: id, reader: reader)) }
        return chunk
    }

    /// Ends a download that was not read since the last call. Returns whether it is still open.
    mutating func survivesIdleCheck(_ id: Int) -> Bool {
        downloads.removeAll { $0.id == id && $0.isIdle }
        guard let place = downloads.firstIndex(where: { $0.id == id }) else { return false }
        downloads[place].isIdle = true
        return true
    }
}
