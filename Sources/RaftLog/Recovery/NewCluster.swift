package import RaftCore

extension WriteAheadLog {
    /// Writes what was recovered from one log to an empty disk, as the data of a new cluster with one server. Keeps all
    /// intact entries, including those that the old cluster may not have committed.
    ///
    /// Every configuration in the log is replaced by `configuration`. Otherwise a server that receives the log could
    /// mistake servers of the old cluster for voters.
    ///
    /// - Parameter files: the snapshot files of the old log.
    package static func begin(
        _ identity: LogIdentity,
        on disk: any Disk,
        with recovered: Recovered,
        from files: SnapshotFiles,
        configuration: Configuration
    ) throws {
        let (log, _) = try open(disk: disk, identity: identity, ifMissing: .create)
        defer { log.close() }
        try log.append(hardState: HardState(term: recovered.hardState.term))
        var first = LogIndex(1)
        if let snapshot = recovered.snapshot {
            let reader = try files.read(snapshot)
            let writer = try log.snapshotFiles.write(at: snapshot.position)
            try reader.readState { try writer.write($0) }
            let sealed = try writer.finish(configuration: configuration.encoded(), sessions: try reader.sessions())
            try log.sync()
            try log.adopt(sealed, replacingLog: true)
            first = snapshot.position.index.next
        }
        let entries = recovered.intactEntries.filter { $0.index >= first }.map { entry in
            guard entry.kind == .configuration else { return entry }
            return Entry(term: entry.term, index: entry.index, kind: entry.kind, payload: configuration.encoded())
        }
        try log.append(entries: entries)
        try log.sync()
    }
}
