import RaftCore

/// Writes a snapshot file: any number of `write`, then `finish`. Releasing it before `finish` removes the file.
package final class SnapshotWriter {
    /// Maximum unsynced bytes. One long sync at the end would delay the log's syncs.
    static let syncIntervalBytes = 8 << 20

    private let disk: any Disk
    private let name: String
    private let file: DiskFile
    /// Nil after `finish` or `discard`.
    private var encoder: SnapshotEncoder?

    init(_ disk: any Disk, _ cluster: ClusterID, _ position: LogPosition, name: String) throws(LogError) {
        self.disk = disk
        self.name = name
        do {
            file = try disk.create(name)
        } catch {
            throw LogError(writing: error)
        }
        var offset = 0
        var syncedOffset = 0
        do {
            encoder = try SnapshotEncoder(at: position, of: cluster) { [file] bytes in
                try disk.write(file, at: offset, bytes)
                offset += bytes.count
                guard offset - syncedOffset >= SnapshotWriter.syncIntervalBytes else { return }
                try disk.sync(file)
                syncedOffset = offset
            }
        } catch {
            removeFile()
            throw Self.failure(error)
        }
    }

    deinit { discard() }

    package func write(_ bytes: UnsafeRawBufferPointer) throws(LogError) { try encode { try $0.write(bytes) } }

    package func write(_ bytes: [UInt8]) throws(LogError) { try encode { try $0.write(bytes, to: .state) } }

    /// Completes the file and makes it durable, for `WriteAheadLog.adopt`.
    package func finish(configuration: [UInt8], sessions: [UInt8]) throws(LogError) -> SealedSnapshot {
        let info = try encode { try $0.finish(configuration: configuration, sessions: sessions) }
        // The name must be durable too, because the log will record the snapshot.
        do {
            try disk.sync(file)
            try disk.syncDirectory()
        } catch {
            throw LogError(writing: error)
        }
        encoder = nil
        disk.close(file)
        return SealedSnapshot(info: info, temporaryName: name)
    }

    /// Closes and removes the unfinished file. Does nothing after `finish`.
    package func discard() {
        if encoder.take() != nil { removeFile() }
    }

    private func removeFile() {
        disk.close(file)
        try? disk.remove(name)
    }

    private func encode<Value>(_ body: (SnapshotEncoder) throws -> Value) throws(LogError) -> Value {
        guard let encoder else { preconditionFailure("the snapshot is finished or discarded") }
        do { return try body(encoder) } catch { throw Self.failure(error) }
    }

    private static func failure(_ error: any Error) -> LogError {
        guard let error = error as? DiskError else { preconditionFailure("an error that is not the disk's: \(error)") }
        return LogError(writing: error)
    }
}

extension LogError {
    /// For write errors outside the log, which do not affect acknowledged data.
    init(writing error: DiskError) { self = error.isShortage ? .diskFull(error) : .io(error) }
}
