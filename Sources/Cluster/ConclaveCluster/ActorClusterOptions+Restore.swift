import ConclaveClusterState
import ConclaveRaft
import ConclaveRaftLog
import ConclaveSystem
import ConclaveText
import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension ActorClusterOptions {
    /// Fills the storage from `restoreFrom`, unless it has data. It blocks. Returns whether it has restored.
    ///
    /// A server may lose its disk long after the restore. A second restore would then start a second cluster of this
    /// name, with old data. So a file beside the backup lists the names that are in use.
    ///
    /// - Parameters:
    ///   - recordsName: false for a temporary copy of a backup.
    ///   - forceAdvice: how the caller sets `isRestoreForced`.
    ///   - unrecorded: is called if that file cannot be written. A start must then fail, because it repeats without an
    ///     operator.
    @discardableResult
    package func restoreIfDue(
        recordsName: Bool = true,
        forceAdvice: String = "set isRestoreForced",
        unrecorded: (ClusterError) throws -> Void = { throw $0 }
    ) throws -> Bool {
        guard let backup = restoreFrom, !storage.hasData, try raftOptions().members == [id] else { return false }
        let record = try RestoreRecord(of: backup)
        guard !record.contains(name) else {
            let text = "the cluster '\(name)' has run or been restored before, and this server's data is gone"
            let advice = "Let it join the other servers, or choose a new cluster name to restore \(backup)"
            throw ClusterError(.invalid, "\(text). \(advice)")
        }
        guard FileManager.default.fileExists(atPath: backup) else {
            throw ClusterError(.invalid, "the storage is empty, and the backup \(backup) does not exist")
        }
        var isRecorded = recordsName
        do { if recordsName { try record.write(adding: nil) } } catch {
            try unrecorded(error)
            isRecorded = false
        }
        try restoreActors(from: backup, forceAdvice: forceAdvice)
        if isRecorded { try record.write(adding: name) }
        return true
    }

    /// The cluster of restored storage, for a server that runs alone and has not chosen a name. It has no peers that a
    /// name would have to keep away.
    var restoredCluster: ClusterID? {
        guard runsAlone, name == Self.defaultName, (try? storage.restoreTime()) != nil,
            let disk = try? PosixDisk(directory: storage.location, createIfMissing: false, opensReadOnly: true)
        else { return nil }
        return (try? WriteAheadLog.identity(on: disk))?.cluster
    }

    /// Refuses a backup that this build could not open, or whose cluster still runs.
    private func restoreActors(from backup: String, forceAdvice: String) throws {
        var splitter = SnapshotSplitter(DurableTable.Settings())
        let check = StateCheck(take: { try splitter.take($0) }, finish: { _ = try splitter.finish() })
        do throws(RaftNodeError) {
            try storage
                .restore(backup: backup, cluster: name, id: id, isForced: isRestoreForced, secret: secret, check: check)
        } catch {
            if let running = error.cause as? OriginalServers {
                throw ClusterError(.invalid, running.text(toForce: forceAdvice))
            }
            guard error.cause is UnreadableClusterData else { throw error }
            let advice = "Restore the key-value store with 'conclave cluster --restore'"
            throw ClusterError(.invalid, "\(backup) is no backup of actors, or is from a later release. \(advice)")
        }
    }

    /// Call this when the storage has opened under `name`. Other servers may run under that name, or a crash may have
    /// come between a restore and its record. Storage with data needs no backup, so an error is ignored.
    func recordName(wasRestored: Bool) {
        guard let backup = restoreFrom, wasRestored || !runsAlone, let record = try? RestoreRecord(of: backup),
            !record.contains(name)
        else { return }
        try? record.write(adding: name)
    }
}

/// The names of the clusters that a backup must not found. They are in a file beside it, each as a line of JSON.
private struct RestoreRecord {
    private let path: String
    private var content = Data()

    init(of backup: String) throws(ClusterError) {
        path = backup + ".restored"
        guard FileManager.default.fileExists(atPath: path) else { return }
        do { content = try Data(contentsOf: URL(filePath: path)) } catch {
            throw ClusterError(.invalid, "\(path) cannot be read. Let this server read it")
        }
    }

    func contains(_ name: String) -> Bool {
        content.split(separator: UInt8(ascii: "\n")).contains { $0.elementsEqual(name.jsonQuoted.utf8) }
    }

    func write(adding name: String?) throws(ClusterError) {
        let lines = content.split(separator: UInt8(ascii: "\n")).map { Array($0) }
        let all = lines + (name.map { [Array($0.jsonQuoted.utf8)] } ?? [])
        let owner = (try? FileStatus(of: path)) ?? (try? FileStatus(of: FileSystem.split(path).directory))
        do {
            try Data(all.flatMap { $0 + [UInt8(ascii: "\n")] }).write(to: URL(filePath: path), options: .atomic)
        } catch {
            throw ClusterError(.invalid, "\(path) cannot be written. Copy the backup to a writable directory")
        }
        // Root may restore for a service, which reads and writes this file too.
        guard let owner, let file = try? FileDescriptor.open(path, [.readOnly, .noFollow, .nonBlocking]) else { return }
        try? file.adoptOwner(of: owner)
        file.close()
    }
}

extension RaftStorage {
    /// False if it is empty, or holds an interrupted restore. `restore` checks that again under the lock.
    fileprivate var hasData: Bool {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: location) else {
            // It is in memory, or does not exist.
            return (try? restoreTime()) != nil
        }
        return !names.contains("INCOMPLETE") && names.contains { $0 != "LOCK" && !Self.ignoredNames.contains($0) }
    }
}
