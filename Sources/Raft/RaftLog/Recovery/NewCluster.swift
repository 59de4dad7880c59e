package import RaftCore

extension WriteAheadLog {
    /// Writes a snapshot and entries of one cluster to an empty disk, as the data of a server of a new cluster.
    ///
    /// Every configuration in the log is replaced by `configuration`. Otherwise a server that receives the log could
    /// mistake servers of the old cluster for voters.
    ///
    /// - Parameter term: at least the term of the snapshot and of each entry.
    package static func begin(
        _ identity: LogIdentity,
        on disk: any Disk,
        term: Term,
        snapshot reader: SnapshotReader?,
        entries: [LogEntry] = [],
        configuration: Configuration,
        options: Options = Options()
    ) throws {
        let (log, _) = try open(disk: disk, identity: identity, ifMissing: .create, options: options)
        defer { log.markEndAndClose() }
        try log.append(hardState: RaftHardState(term: term))
        var first = LogIndex(1)
        if let reader {
            let writer = try log.snapshotFiles.write(at: reader.info.position)
            try reader.readState { try writer.write($0) }
            let sealed = try writer.finish(configuration: configuration.encoded(), sessions: try reader.sessions())
            try log.sync()
            try log.adopt(sealed, replacingLog: true)
            first = reader.info.position.index.next
        }
        let entries = entries.filter { $0.index >= first }.map { entry in
            guard entry.kind == .configuration else { return entry }
            return LogEntry(term: entry.term, index: entry.index, kind: entry.kind, payload: configuration.encoded())
        }
        try log.append(entries: entries)
        try log.sync()
    }
}
