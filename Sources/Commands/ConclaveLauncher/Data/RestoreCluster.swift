import ConclaveAdmin
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveSystem
import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension ClusterDirectory {
    /// This file marks a directory whose restore has not finished. No cluster starts from such a
    /// directory, so its content can be discarded.
    private static let restoreMarker = "RESTORING"

    /// Fills an empty directory with a new cluster in which each server has the data of a backup.
    ///
    /// - Parameter onStep: called between two steps. Tests interrupt there.
    /// - Returns: the last entry in the backup.
    static func restore(_ file: String, _ options: ClusterOptions, onStep: () throws -> Void = {})
        throws(CommandFailure) -> LogIndex
    {
        let path = options.dataDirectory
        let backup = try openBackup(file, readsAll: false)
        let plan = ClusterPlan(options, clusterID: .random())
        let host = plan.access.host
        let hosts = [plan.access.advertisedHost, host.isWildcard ? .loopback(port: 0) : HostAddress(host)]
        let addresses = plan.servers.flatMap { server in hosts.map { $0.with(port: server.clientPort) } }
        // The password is for the new cluster. The backup's addresses may belong to other machines by now.
        try OriginalCluster(of: backup, password: nil)
            .refuseSplit(taking: addresses, remedy: "For a copy, choose another --port")
        let isNew = !FileManager.default.fileExists(atPath: path)
        try makeDataDirectory(path)
        // Check first, to leave no lock file among other data. Check again under the lock.
        try requireNoData(path)
        let lock = try DirectoryLock.ofLauncher(path)
        defer { lock.close() }
        try requireNoData(path)

        let marker = "\(path)/\(restoreMarker)"
        let wasMarked = try list(path).contains(restoreMarker)
        do {
            try Data().write(to: URL(filePath: marker))
            try synchronizeDirectory(path)
            try discardServers(path)
            try writeServers(plan, from: backup, onStep)
            var manifest = ClusterManifest(clusterID: plan.clusterID, nodes: options.nodes, created: Date())
            manifest.isFounded = true
            try write(manifest, path)
            try onStep()
            try FileManager.default.removeItem(atPath: marker)
            try synchronizeDirectory(path)
        } catch {
            if let damage = backupDamage(in: error, at: file) {
                // If this fails too, the marker stays, and keeps a cluster from starting.
                try? undoRestore(path, keepsMarker: wasMarked, removesDirectory: isNew)
                throw damage
            }
            let reason = (error as? CommandFailure)?.message ?? "\(error)"
            throw CommandFailure(code: .ioError, message: "the restore is incomplete: \(reason). Run the command again")
        }
        return backup.info.position.index
    }

    static func refuseIncompleteRestore(_ path: String) throws(CommandFailure) {
        guard try list(path).contains(restoreMarker) else { return }
        throw CommandFailure(
            code: .dataError,
            message: "\(path) holds an incomplete restore. Run 'conclave cluster --restore FILE' again"
        )
    }

    private static func requireNoData(_ path: String) throws(CommandFailure) {
        let names = try list(path)
        if names.contains(restoreMarker) || strangers(among: names, in: path).isEmpty { return }
        throw CommandFailure(
            code: .dataError,
            message: """
                \(path) is not empty, and --restore never replaces data. Choose an empty directory with --data DIR, or \
                leave out --restore to resume the cluster that is there
                """
        )
    }

    /// The marker goes last, so that no cluster starts from the rest after a crash.
    private static func undoRestore(_ path: String, keepsMarker: Bool, removesDirectory: Bool) throws {
        try discardServers(path)
        // Those that remain are mount points.
        for name in try list(path) where ServerScan.serverID(ofDirectory: name) != nil {
            try synchronizeDirectory("\(path)/\(name)")
        }
        try synchronizeDirectory(path)
        if keepsMarker { return }
        try FileSystem.remove("\(path)/\(restoreMarker)")
        guard removesDirectory else { return }
        try FileSystem.remove("\(path)/\(lockName)")
        try FileSystem.removeEmptyDirectory(path)
    }

    /// Removes what an interrupted restore has written.
    private static func discardServers(_ path: String) throws {
        for name in try list(path) where ServerScan.serverID(ofDirectory: name) != nil {
            for file in try list("\(path)/\(name)") where !RaftStorage.ignoredNames.contains(file) {
                try FileManager.default.removeItem(atPath: "\(path)/\(name)/\(file)")
            }
            // This fails for a mount point, which must stay.
            try? FileSystem.removeEmptyDirectory("\(path)/\(name)")
        }
    }

    private static func writeServers(_ plan: ClusterPlan, from backup: SnapshotReader, _ onStep: () throws -> Void)
        throws
    {
        let identities = plan.servers.map {
            LogIdentity(cluster: plan.clusterID, node: $0.id, incarnation: .random(in: .min ... .max))
        }
        let records = zip(plan.servers, identities).map {
            MemberRecord($0.id, peerAddress: "\(plan.peerAddress(of: $0))", incarnation: $1.incarnation)
        }
        let members = Configuration(voters: plan.servers.map(\.id), records: records)
        var progress = ProgressLine()
        defer { progress.clear() }
        progress.show("restoring \(backup.info.sizeBytes >> 20) MB")
        let disks: [any Disk] = try plan.servers.map { try PosixDisk(directory: $0.directory, createIfMissing: true) }
        try WriteAheadLog.begin(
            zip(identities, disks).map { (identity: $0, disk: $1) },
            term: backup.info.position.term,
            snapshot: backup,
            // A session's id is an index.
            at: IndexJump.target(after: backup.info.position.index),
            configuration: members,
            serverEnded: onStep
        )
    }
}
