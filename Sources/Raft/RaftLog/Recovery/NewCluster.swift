package import RaftCore

/// Examines the state in a snapshot while it is copied. An error of either function keeps the copy from being used.
package struct StateCheck {
    let take: (UnsafeRawBufferPointer) throws -> Void
    let finish: () throws -> Void

    /// - Parameter take: gets the state in order, in chunks whose checksums are right.
    package init(take: @escaping (UnsafeRawBufferPointer) throws -> Void, finish: @escaping () throws -> Void) {
        self.take = take
        self.finish = finish
    }
}

extension WriteAheadLog {
    /// Writes a snapshot and entries of one cluster to empty disks, as the data of the servers of a new cluster.
    ///
    /// Reads the snapshot once. No server adopts its copy before the whole snapshot is checked.
    ///
    /// Every configuration in the log is replaced by `configuration`. Otherwise a server that receives the log could
    /// mistake servers of the old cluster for voters.
    ///
    /// - Parameters:
    ///   - term: at least the term of the snapshot and of each entry.
    ///   - snapshotIndex: a later index for the snapshot, so that the old cluster's indexes are not used again. Then
    ///     `entries` must follow that index.
    ///   - serverEnded: called when the data of one more server is complete.
    /// - Throws: `LogError`, and the errors of `check` and `serverEnded`.
    package static func begin(
        _ servers: [(identity: LogIdentity, disk: any Disk)],
        term: Term,
        snapshot reader: SnapshotReader?,
        at snapshotIndex: LogIndex? = nil,
        check: StateCheck? = nil,
        entries: [LogEntry] = [],
        configuration: Configuration,
        options: Options = Options(),
        serverEnded: () throws -> Void = {}
    ) throws {
        var logs: [WriteAheadLog] = []
        defer { for log in logs { log.markEndAndClose() } }
        for (identity, disk) in servers {
            logs.append(try open(disk: disk, identity: identity, ifMissing: .create, options: options).log)
        }
        let copies = try reader.map { try copy($0, at: snapshotIndex, to: logs, configuration, check) }
        let first = (snapshotIndex ?? reader?.info.position.index)?.next ?? LogIndex(1)
        let entries = entries.filter { $0.index >= first }.map { entry in
            guard entry.kind == .configuration else { return entry }
            return LogEntry(term: entry.term, index: entry.index, kind: entry.kind, payload: configuration.encoded())
        }
        for (place, log) in logs.enumerated() {
            try log.append(hardState: RaftHardState(term: term))
            if let copies {
                try log.sync()
                try log.adopt(copies[place], replacingLog: true)
            }
            try log.append(entries: entries)
            try log.sync()
            try serverEnded()
        }
    }

    private static func copy(
        _ reader: SnapshotReader,
        at index: LogIndex?,
        to logs: [WriteAheadLog],
        _ configuration: Configuration,
        _ check: StateCheck?
    ) throws -> [SealedSnapshot] {
        let position = LogPosition(index: index ?? reader.info.position.index, term: reader.info.position.term)
        let writers = try logs.map { try $0.snapshotFiles.write(at: position) }
        let sessions = try reader.readWhole { chunk in
            try check?.take(chunk)
            for writer in writers { try writer.write(chunk) }
        }
        try check?.finish()
        return try writers.map { try $0.finish(configuration: configuration.encoded(), sessions: sessions) }
    }
}
