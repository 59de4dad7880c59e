import ConclaveAdmin
import ConclaveProgram
import ConclaveRaftLog
import ConclaveSystem
import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension DataDirectory {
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
        let backup = try openBackup(file)
        try makeDataDirectory(path)
        // Check first, to leave no lock file among other data. Check again under the lock.
        try requireNoData(path)
        let lock = try LauncherLock(path)
        defer { lock.close() }
        try requireNoData(path)

        let plan = ClusterPlan(options, clusterID: .random())
        let marker = "\(path)/\(restoreMarker)"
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

    /// Removes what an interrupted restore has written.
    private static func discardServers(_ path: String) throws {
        for name in try list(path) where ServerSurvey.serverID(ofDirectory: name) != nil {
            for file in try list("\(path)/\(name)") where !volumeNames.contains(file) {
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
        for (server, identity) in zip(plan.servers, identities) {
            progress.show("restoring server \(server.id.rawValue) of \(plan.servers.count)")
            let disk = try PosixDisk(directory: server.directory, createIfMissing: true)
            try WriteAheadLog.begin(
                identity,
                on: disk,
                term: backup.info.position.term,
                snapshot: backup,
                configuration: members
            )
            try onStep()
        }
    }
}
