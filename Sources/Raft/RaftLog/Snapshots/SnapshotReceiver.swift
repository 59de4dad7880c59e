import RaftCore

/// Receives a snapshot file from another server, in chunks. Releasing it before `finish` removes the file.
package final class SnapshotReceiver {
    package let info: SnapshotInfo
    /// Contiguous bytes received. The sender resumes at this offset.
    package private(set) var receivedBytes = 0

    private let disk: any Disk
    private let cluster: ClusterID
    private let name: String
    private let file: DiskFile
    private var syncedBytes = 0
    private var isOpen = true

    init(_ disk: any Disk, _ cluster: ClusterID, _ info: SnapshotInfo) throws(LogError) {
        self.disk = disk
        self.cluster = cluster
        self.info = info
        do {
            name = SnapshotFormat.receivedName(info.position, besides: try disk.list())
            file = try disk.create(name)
        } catch {
            throw LogError(writing: error)
        }
    }

    deinit { discard() }

    /// Ignores a chunk that was already received or that leaves a gap. The caller sees this in `receivedBytes`.
    package func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(LogError) {
        precondition(isOpen, "the snapshot is finished or discarded")
        let known = receivedBytes - offset
        guard known >= 0, known < bytes.count, offset + bytes.count <= info.sizeBytes else { return }
        do {
            try disk.write(file, at: receivedBytes, bytes.part(known, bytes.count - known))
            receivedBytes = offset + bytes.count
            if receivedBytes - syncedBytes >= SnapshotWriter.syncIntervalBytes {
                try disk.sync(file)
                syncedBytes = receivedBytes
            }
        } catch {
            throw LogError(writing: error)
        }
    }

    /// Checks the file and makes it durable, for `WriteAheadLog.adopt`. If the file does not match `info`, removes it
    /// and throws `LogError.snapshotDamaged`.
    package func finish() throws(LogError) -> SealedSnapshot {
        precondition(receivedBytes == info.sizeBytes, "\(receivedBytes) of \(info.sizeBytes) bytes have arrived")
        do throws(LogError) {
            do {
                try disk.sync(file)
                try disk.syncDirectory()
            } catch {
                throw LogError(writing: error)
            }
            try SnapshotReader(disk, cluster, name: name, expected: info).verify()
        } catch {
            discard()
            throw error
        }
        isOpen = false
        disk.close(file)
        return SealedSnapshot(info: info, temporaryName: name)
    }

    /// Closes and removes the unfinished file. Does nothing after `finish`.
    package func discard() {
        guard isOpen else { return }
        isOpen = false
        disk.close(file)
        try? disk.remove(name)
    }
}
