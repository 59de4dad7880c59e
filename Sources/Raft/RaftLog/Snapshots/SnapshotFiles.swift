package import RaftCore

/// One server's snapshot files. Thread-safe, but its writers, receivers and readers are not.
package struct SnapshotFiles: Sendable {
    let disk: any Disk
    package let cluster: ClusterID

    package init(disk: any Disk, cluster: ClusterID) {
        self.disk = disk
        self.cluster = cluster
    }

    package func write(at position: LogPosition) throws(LogError) -> SnapshotWriter {
        try SnapshotWriter(disk, cluster, position, name: SnapshotFormat.temporaryName(position))
    }

    /// Begins a snapshot for `readAndDiscard`. The name differs from that of a snapshot of the same entry that waits
    /// for its adoption.
    package func writeForDownload(at position: LogPosition) throws(LogError) -> SnapshotWriter {
        try SnapshotWriter(disk, cluster, position, name: SnapshotFormat.fileName(position) + ".download.tmp")
    }

    package func receive(_ info: SnapshotInfo) throws(LogError) -> SnapshotReceiver {
        try SnapshotReceiver(disk, cluster, info)
    }

    /// Removes a snapshot that will not be adopted.
    package func discard(_ sealed: SealedSnapshot) { try? disk.remove(sealed.temporaryName) }

    /// The size of all files that are being written or received. Changes while one of them makes progress.
    package var unfinishedBytes: Int {
        ((try? disk.list()) ?? []).reduce(0) { sum, name in
            guard let suffix = SnapshotFormat.parse(name)?.suffix, !suffix.isEmpty, let file = try? disk.open(name)
            else { return sum }
            defer { disk.close(file) }
            return sum + ((try? disk.size(of: file)) ?? 0)
        }
    }

    package func read(_ info: SnapshotInfo) throws(LogError) -> SnapshotReader {
        try SnapshotReader(disk, cluster, name: info.fileName, expected: info)
    }

    /// Opens a snapshot that will not be adopted, and removes its name. The file takes space until the reader ends.
    package func readAndDiscard(_ sealed: SealedSnapshot) throws(LogError) -> SnapshotReader {
        defer { discard(sealed) }
        return try SnapshotReader(disk, cluster, name: sealed.temporaryName, expected: sealed.info)
    }
}

extension WriteAheadLog {
    package var snapshotFiles: SnapshotFiles { SnapshotFiles(disk: disk, cluster: identity.cluster) }

    package func discard(_ sealed: SealedSnapshot) { snapshotFiles.discard(sealed) }
}

/// A complete and durable snapshot that still has a temporary name.
package struct SealedSnapshot: Hashable, Sendable {
    package var info: SnapshotInfo
    var temporaryName: String
}
