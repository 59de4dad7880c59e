package import ConclaveNet
package import ConclaveRaftLog
import ConclaveSystem
public import RaftCore

/// Both methods fill empty storage with a new cluster that has one member, and block until it is synced. Start that
/// node with `RaftNodeOptions(cluster: cluster, id: id, members: [id])`. Then add the others with empty storage.
extension RaftStorage {
    /// Marks storage that is being filled. No node starts from it, and the next attempt discards its content.
    package static let incompleteName = "INCOMPLETE"
    /// Begins the name of an empty file, which ends with `restoreTime`.
    package static let restoredPrefix = "RESTORED-"

    /// When `restore` or `recover` filled this storage, in microseconds since 1970. Nil for all other storage.
    /// If the clock was behind, this is a later time: see `IndexJump.target`.
    package func restoreTime() throws(RaftNodeError) -> UInt64? {
        do {
            let name = try disk(createIfMissing: false).list().first { $0.hasPrefix(Self.restoredPrefix) }
            return name.flatMap { UInt64($0.dropFirst(Self.restoredPrefix.count), radix: 16) }
        } catch {
            throw RaftNodeError(.storage, error)
        }
    }

    /// Starts a new cluster from a file of `RaftNode.saveBackup(to:)`. Call it for one node, whose storage is empty.
    ///
    /// ```swift
    /// let storage = RaftStorage.directory("restored")
    /// try storage.restore(backup: "scores.backup", cluster: "scores-2", id: NodeID(1))
    /// ```
    ///
    /// After a crash or an error, call it again.
    ///
    /// - Parameters:
    ///   - path: the backup.
    ///   - cluster: a name that no cluster has had before, so that the old and the new nodes refuse each other.
    ///   - id: the only member of the new cluster.
    ///   - isForced: whether to restore although a server answers at an address that the backup lists. The copy then
    ///     runs beside its original.
    /// - Throws: `RaftNodeError` if such a server answers, if the backup is damaged, if `cluster` is the name of its
    ///   cluster, or if this storage is not empty or cannot be written.
    public func restore(backup path: String, cluster: String, id: NodeID, isForced: Bool = false) throws(RaftNodeError)
    {
        try restore(backup: path, cluster: cluster, id: id, isForced: isForced, mayKeepName: false, check: nil)
    }

    /// Reads the backup once. If it is damaged or `check` throws, the storage keeps nothing of it.
    ///
    /// - Parameters:
    ///   - secret: that of the new cluster. See `OriginalServers`.
    ///   - mayKeepName: true if the caller keeps the two clusters apart in another way.
    package func restore(
        backup path: String,
        cluster: String,
        id: NodeID,
        isForced: Bool = false,
        secret: Secret? = nil,
        mayKeepName: Bool = true,
        check: StateCheck?
    ) throws(RaftNodeError) {
        do {
            let (source, name) = try PosixDisk.containing(path, opensReadOnly: true)
            let backup = try SnapshotReader(copy: name, on: source)
            let term = backup.info.position.term
            let new = ClusterID(name: cluster)
            guard mayKeepName || backup.cluster != new else {
                throw Unusable("the backup's cluster is named '\(cluster)' too. Choose a new name")
            }
            let listed = Configuration(listedIn: backup)
            if !isForced, let running = OriginalServers(among: listed, restoredAs: new, secret: secret) {
                throw running
            }
            try begin(new, of: MemberRecord(id), term: term, snapshot: backup, check: check, storesTime: true)
        } catch {
            throw RaftNodeError(.storage, error)
        }
    }

    /// Starts a new cluster from the data of a stopped node, after a majority of its cluster is lost for good. Call it
    /// for one node, whose storage is empty.
    ///
    /// ```swift
    /// let recovered = RaftStorage.directory("recovered")
    /// try recovered.recover(from: .directory("data-3"), cluster: "scores-2", id: NodeID(1))
    /// ```
    ///
    /// Commands that only the lost nodes had are lost, even if they were acknowledged. Commands whose outcome was
    /// unknown may be applied. `survivor` keeps its data. After a crash or an error, call it again.
    ///
    /// - Parameters:
    ///   - survivor: the storage of the remaining node with the highest `RaftStatus.lastTerm`, and among those the
    ///     highest `lastIndex`. A longer log that ends in an earlier term may lack acknowledged commands.
    ///   - cluster: a name that no cluster has had before, so that the old and the new nodes refuse each other.
    ///   - id: the only member of the new cluster.
    /// - Throws: `RaftNodeError` if `survivor` is in use or has no data, if `cluster` is its name, or if this storage
    ///   is not empty or cannot be written.
    public func recover(from survivor: RaftStorage, cluster: String, id: NodeID) throws(RaftNodeError) {
        do {
            let old = try Survivor(survivor)
            let new = ClusterID(name: cluster)
            defer { old.close() }
            guard old.identity.cluster != new else {
                throw Unusable("the old cluster is named '\(cluster)' too. Choose a new name")
            }
            try old.beginCluster(new, of: MemberRecord(id), in: self, storesTime: true)
        } catch {
            throw RaftNodeError(.storage, error)
        }
    }

    /// `storesTime` sets `restoreTime`. For `snapshotIndex`, see `WriteAheadLog.begin`.
    @discardableResult
    package func begin(
        _ cluster: ClusterID,
        of member: MemberRecord,
        term: Term,
        snapshot: SnapshotReader?,
        at snapshotIndex: LogIndex? = nil,
        check: StateCheck? = nil,
        entries: [LogEntry] = [],
        storesTime: Bool
    ) throws -> LogIdentity {
        let incarnation = newIncarnation ?? .random(in: .min ... .max)
        let identity = LogIdentity(cluster: cluster, node: member.id, incarnation: incarnation)
        var record = member
        record.incarnation = identity.incarnation
        record.isToBePromoted = false
        let alone = Configuration(voters: [record.id], records: [record])
        // A log may have no configuration yet. With this entry, the membership never depends on the node's options.
        let last = max(entries.last?.index ?? .zero, snapshotIndex ?? snapshot?.info.position.index ?? .zero)
        let members = LogEntry(term: term, index: last.next, kind: .configuration, payload: alone.encoded())
        let isNew = (try? disk(createIfMissing: false)) == nil
        let disk = try disk(createIfMissing: true)
        let wasMarked = try Self.markIncomplete(disk)
        do {
            try WriteAheadLog.begin(
                [(identity, disk)],
                term: term,
                snapshot: snapshot,
                at: snapshotIndex,
                check: check,
                entries: entries + [members],
                configuration: alone,
                options: logOptions
            )
        } catch {
            // If this fails too, the mark stays, and keeps nodes from starting.
            if Self.refusesSnapshot(error) { try? Self.undo(on: disk, keepsMark: wasMarked, removesDirectory: isNew) }
            throw error
        }
        if storesTime {
            let time = IndexJump.target(after: members.index).rawValue
            let digits = String(time, radix: 16)
            disk.close(try disk.create(Self.restoredPrefix + String(repeating: "0", count: 16 - digits.count) + digits))
            try disk.syncDirectory()
        }
        try disk.remove(Self.incompleteName)
        try disk.syncDirectory()
        return identity
    }

    /// Whether an error of `WriteAheadLog.begin` is about the snapshot's content, so that a retry would not help.
    private static func refusesSnapshot(_ error: any Error) -> Bool {
        if case .snapshotDamaged? = error as? LogError { return true }
        return !(error is LogError)
    }

    /// Removes what `begin` has written. The mark goes last, so that no node starts from the rest after a crash.
    private static func undo(on disk: any Disk, keepsMark: Bool, removesDirectory: Bool) throws {
        let lock = try disk.lock()
        defer { disk.close(lock) }
        // Another restore may have ended since the log was closed.
        let names = try disk.list()
        guard names.contains(incompleteName) else { return }
        for name in names where WriteAheadLog.isDataFile(name) { try disk.remove(name) }
        try disk.syncDirectory()
        if keepsMark { return }
        try disk.remove(incompleteName)
        try disk.syncDirectory()
        guard removesDirectory else { return }
        try disk.remove(lock.name)
        try FileSystem.removeEmptyDirectory(disk.location)
    }

    /// What file systems keep at the root of a volume, and what keeps an empty directory under version control. A
    /// directory with only these names counts as empty.
    package static let ignoredNames = [
        "lost+found", ".snapshot", ".snapshots", ".zfs", ".fseventsd", ".Spotlight-V100", ".Trashes", ".TemporaryItems",
        ".DS_Store", ".gitkeep", ".keep", ".gitignore",
    ]

    /// Leaves only the mark on a disk that is empty or already has the mark. Returns whether it had the mark.
    private static func markIncomplete(_ disk: any Disk) throws -> Bool {
        let lock = try disk.lock()
        defer { disk.close(lock) }
        let names = try disk.list().filter { $0 != lock.name && !ignoredNames.contains($0) }
        guard names.isEmpty || names.contains(incompleteName) else {
            throw Unusable("\(disk.location) is not empty, and its data is never replaced. Use empty storage")
        }
        for name in names where name != incompleteName { try disk.remove(name) }
        disk.close(try disk.create(incompleteName))
        try disk.syncDirectory()
        return names.contains(incompleteName)
    }
}
