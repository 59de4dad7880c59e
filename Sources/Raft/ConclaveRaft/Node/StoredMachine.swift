import ConclaveRaftLog
import RaftCore

/// The state in a backup or in a server's directory, read without a server. It takes no lock, and changes nothing.
package struct StoredMachine<Machine: StateMachine> {
    package private(set) var machine: Machine
    private var sessions = SessionTable()

    /// Applies all entries of a directory's log, including those that may not be committed. It blocks.
    ///
    /// - Throws: if any of the data cannot be read. That may also happen while a server writes to the directory.
    package init(_ fresh: Machine, at path: String) throws {
        machine = fresh
        guard let disk = try? PosixDisk(directory: path, createIfMissing: false, opensReadOnly: true) else {
            let (disk, name) = try PosixDisk.containing(path, opensReadOnly: true)
            try restore(SnapshotReader(copy: name, on: disk))
            return
        }
        guard try !disk.list().contains(RaftStorage.incompleteName), let log = try SalvagedLog.unchanged(on: disk)
        else { throw Unusable("it has no data of a server") }
        defer { log.close() }
        var recovered = log.recovered
        guard recovered.lostEnd == nil, recovered.lost == nil else {
            throw Unusable("its log is damaged, or has changed while it was read")
        }
        recovered.dropEntriesInSnapshot()
        if let snapshot = recovered.snapshot { try restore(log.snapshotFiles.read(snapshot)) }
        for entry in recovered.entries where entry.kind == .command { try apply(entry) }
    }

    private mutating func restore(_ reader: SnapshotReader) throws {
        sessions = try SessionTable(decoding: try reader.sessions())
        try Machine.require(version: sessions.versionInUse)
        try machine.restoreSnapshot { take in try reader.readState(take) }
    }

    /// Changes the state as `Applier` does.
    private mutating func apply(_ entry: LogEntry) throws {
        let (header, start) = try ProposalHeader.decode(entry.payload)
        try Machine.require(version: header.version)
        let command = entry.payload[start...]
        if case .command = header.purpose {} else { sessions.advance(to: header.stamp) }
        switch header.purpose {
        case .command: _ = try machine.apply(command, at: entry.index, wantsResponse: false)
        case .registerSession: _ = sessions.register(at: entry.index)
        case .keepSessionAlive(let session): _ = sessions.keepAlive(session)
        case .endSession(let session): sessions.end(session)
        case .sessionCommand(let label):
            guard case .new = sessions.admit(label) else { return }
            let response = try machine.apply(command, at: entry.index, wantsResponse: true)
            sessions.record(Machine.encode(response), of: label)
        }
    }
}
