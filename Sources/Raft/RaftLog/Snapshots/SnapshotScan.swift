import RaftCore

/// Finds the current snapshot among the files that a crash left. Changes nothing until `complete` is called.
struct SnapshotScan {
    private(set) var best: SnapshotInfo?
    /// Files to remove once the log is accepted.
    private(set) var stale: [String] = []
    private(set) var damaged: LogError?
    /// The temporary name of `best`, if it does not have its final one yet.
    private var unfinished: String?

    /// - Parameter recorded: the last snapshot that the log records; zero for none.
    init(_ disk: any Disk, _ names: [String], cluster: ClusterID, recorded: LogPosition) throws(LogError) {
        var complete: [SnapshotInfo] = []
        for name in names {
            guard let (position, suffix) = SnapshotFormat.parse(name) else { continue }
            if suffix.isEmpty {
                if let reader = try open(disk, cluster, name) { complete.append(reader.info) }
            } else if position == recorded, !names.contains(SnapshotFormat.fileName(position)), unfinished == nil,
                let info = try wholeTemporary(disk, cluster, name)
            {
                // A snapshot is durable before the log records it. So the crash came between the record and the rename.
                complete.append(info)
                unfinished = name
            } else {
                stale.append(name)
            }
        }
        best = complete.max { $0.position.index < $1.position.index }
        if let unfinished, let best, SnapshotFormat.parse(unfinished)?.position != best.position {
            stale.append(unfinished)
            self.unfinished = nil
        }
        for info in complete where info != best && names.contains(info.fileName) { stale.append(info.fileName) }
    }

    /// Gives the snapshot its final name, if a crash prevented the rename.
    func complete(_ disk: any Disk) throws(LogError) {
        guard let unfinished, let best else { return }
        try io { () throws(DiskError) in
            try disk.rename(unfinished, to: best.fileName)
            try disk.syncDirectory()
        }
    }

    private mutating func open(_ disk: any Disk, _ cluster: ClusterID, _ name: String) throws(LogError)
        -> SnapshotReader?
    {
        do {
            return try SnapshotReader(disk, cluster, name: name)
        } catch {
            guard case .snapshotDamaged = error else { throw error }
            damaged = error
            return nil
        }
    }

    private func wholeTemporary(_ disk: any Disk, _ cluster: ClusterID, _ name: String) throws(LogError)
        -> SnapshotInfo?
    {
        do {
            let reader = try SnapshotReader(disk, cluster, name: name)
            try reader.verify()
            return reader.info
        } catch {
            guard case .snapshotDamaged = error else { throw error }
            return nil
        }
    }
}
