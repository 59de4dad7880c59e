import ConclaveRaftLog

/// A snapshot that a client can download.
package struct SnapshotExport: Sendable {
    package let id: Int
    package let sizeBytes: Int
}

/// The snapshots that clients are downloading for backups: files, and at most one `StreamedSnapshot`.
///
/// An open file stays readable, and keeps its disk space, when a newer snapshot replaces it. So a download ends with
/// its last chunk, when its client leaves, after a whole `idleInterval` without a read, or when more than `limit` are
/// open.
struct SnapshotExports {
    static let limit = 4
    static let chunkSizeBytes = 1 << 20
    static let idleInterval = Duration.seconds(60)

    private enum Source {
        case file(SnapshotReader)
        case stream(StreamedSnapshot)

        var info: SnapshotInfo {
            switch self {
            case .file(let reader): reader.info
            case .stream(let stream): stream.info
            }
        }

        func chunk(at offset: Int) throws -> [UInt8] {
            switch self {
            case .file(let reader): try reader.bytes(at: offset, count: SnapshotExports.chunkSizeBytes)
            case .stream(let stream): try stream.chunk(at: offset)
            }
        }
    }

    private struct Download {
        let id: Int
        var source: Source
        var isIdle = false
    }

    /// The least recently used comes first.
    private var downloads: [Download] = []
    private var lastID = 0

    var hasStream: Bool { downloads.contains { if case .stream = $0.source { true } else { false } } }

    mutating func open(_ reader: SnapshotReader) -> SnapshotExport { open(source: .file(reader)) }

    mutating func open(_ stream: StreamedSnapshot) -> SnapshotExport { open(source: .stream(stream)) }

    /// Continues the download of a stream from a file. Ends it if that file cannot be written, or has other bytes.
    mutating func replaceStream(with write: (SnapshotJob) throws -> SnapshotReader) {
        for place in downloads.indices.reversed() {
            guard case .stream(let stream) = downloads[place].source else { continue }
            if let reader = try? write(stream.job), reader.info == stream.info {
                downloads[place].source = .file(reader)
                downloads[place].isIdle = false
            } else {
                downloads.remove(at: place)
            }
        }
    }

    private mutating func open(source: Source) -> SnapshotExport {
        if downloads.count == Self.limit { downloads.removeFirst() }
        lastID += 1
        downloads.append(Download(id: lastID, source: source))
        return SnapshotExport(id: lastID, sizeBytes: source.info.sizeBytes)
    }

    /// Nil if the download has ended, the offset is outside the file, or the file is damaged.
    mutating func read(_ id: Int, at offset: Int) -> [UInt8]? {
        guard let place = downloads.firstIndex(where: { $0.id == id }) else { return nil }
        let source = downloads.remove(at: place).source
        let sizeBytes = source.info.sizeBytes
        guard (0..<sizeBytes).contains(offset), let chunk = try? source.chunk(at: offset) else { return nil }
        if offset + chunk.count < sizeBytes { downloads.append(Download(id: id, source: source)) }
        return chunk
    }

    mutating func close(_ id: Int) { downloads.removeAll { $0.id == id } }

    /// Ends a download that was not read since the last call. Returns whether it is still open.
    mutating func survivesIdleCheck(_ id: Int) -> Bool {
        downloads.removeAll { $0.id == id && $0.isIdle }
        guard let place = downloads.firstIndex(where: { $0.id == id }) else { return false }
        downloads[place].isIdle = true
        return true
    }
}
