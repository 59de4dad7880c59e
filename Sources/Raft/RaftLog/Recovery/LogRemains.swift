package import RaftCore

/// What a directory still shows of a server, however damaged it is. Advice to operators is based on it.
package struct LogRemains: Sendable {
    package private(set) var identity: LogIdentity?
    /// The newest configuration that is readable. Lost entries may have changed it.
    package private(set) var members: Configuration?
    /// The server's last known vote. A follower stores its leader as its vote.
    package private(set) var vote: NodeID?
    /// The last entry that a recovery keeps. `start` if it keeps nothing.
    package private(set) var last = LogPosition.start
    /// Whether the server has entries, and has lost none that it knows of.
    package private(set) var isIntact = false
    /// The log had at least the entries up to here.
    private var reached = LogIndex.zero

    /// The remains of a directory that does not exist.
    package init() {}

    /// Reads the whole log and the snapshot. Takes no lock, and changes nothing. What cannot be read counts as lost.
    package init(on real: any Disk) {
        let disk = UnchangedDisk(real)
        let names = (try? disk.list()) ?? []
        identity = try? WriteAheadLog.identity(on: disk)
        reached = EndMark.latest(among: names, of: identity?.incarnation)?.last.index ?? .zero
        if let identity { try? salvage(disk, identity) }
        if !isIntact { searchMembers(disk, names) }
    }

    package var isRecoverable: Bool { last.index > .zero }

    /// Whether `other` has entries after all that this log is known to have had. False if none is known.
    package func endsBefore(_ other: LogRemains) -> Bool {
        let end = max(reached, last.index)
        return end > .zero && end < other.last.index
    }

    /// Says which writes a recovery of this directory loses.
    package var losses: String {
        let known = reached > last.index ? ": entries \(last.index.next.rawValue) to \(reached.rawValue) at least" : ""
        return "keeps the log up to entry \(last.index.rawValue), and loses all acknowledged writes after it\(known)"
    }

    private mutating func salvage(_ disk: any Disk, _ identity: LogIdentity) throws {
        let log = try SalvagedLog(disk: disk, identity: identity)
        defer { log.close() }
        let recovered = log.recovered
        let snapshot = try recovered.snapshot.map { try log.snapshotFiles.read($0) }
        try snapshot?.verify()
        let entries = recovered.intactEntries
        let stored = try Self.lastConfiguration(in: entries)?.payload ?? snapshot?.configuration()
        members = stored.flatMap { Configuration(decoding: $0) }
        vote = recovered.hardState.vote
        last = recovered.lastIntact
        reached = max(reached, recovered.lost?.upperBound ?? .zero)
        isIntact = isRecoverable && recovered.lostEnd == nil && recovered.lost == nil && recovered.hardState.lost == nil
    }

    /// Reads each file on its own, as far as it is readable.
    private mutating func searchMembers(_ disk: any Disk, _ names: [String]) {
        var found: [(index: LogIndex, payload: [UInt8])] = []
        for name in names where SnapshotFormat.parse(name) != nil {
            guard let reader = try? SnapshotReader(copy: name, on: disk), let payload = try? reader.configuration()
            else { continue }
            if let identity, reader.cluster != identity.cluster { continue }
            found.append((reader.info.position.index, payload))
        }
        for id in names.compactMap(SegmentHeader.id(fromFileName:)).sorted() {
            guard let identity else { break }
            var recovery = Recovery(disk: disk, expected: identity)
            if let tail = try? recovery.run([id]) { disk.close(tail.reader.file) }
            vote = recovery.replay.hardState.vote ?? vote
            if let entry = Self.lastConfiguration(in: recovery.replay.entries) {
                found.append((entry.index, entry.payload))
            }
        }
        members = found.max { $0.index < $1.index }.flatMap { Configuration(decoding: $0.payload) }
    }

    /// A damaged entry has no payload.
    private static func lastConfiguration(in entries: [LogEntry]) -> LogEntry? {
        entries.last { $0.kind == .configuration && !$0.payload.isEmpty }
    }
}
