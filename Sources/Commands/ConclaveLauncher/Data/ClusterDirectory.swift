package import ConclaveProgram
import ConclaveRaft
package import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveSystem

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A cluster's directory. Only this launcher can use it while this value lives.
///
/// `cluster.json` identifies the cluster, `lock` is locked, and `node-<id>/` belongs to a server.
package final class ClusterDirectory {
    static let lockName = "lock"

    let path: String
    let clusterID: ClusterID
    /// A description of what was repaired. Nil if nothing was.
    let notice: String?
    private var manifest: ClusterManifest
    /// The cluster has never had a leader and no server has data, so servers need not wait for each other.
    let isNewCluster: Bool
    /// Servers without data in a cluster that had data.
    let serversWithoutData: [Int]
    private let lock: DirectoryLock

    /// Opens the directory, or creates it with a new cluster id. A damaged or missing manifest is rebuilt from the
    /// servers' data.
    /// - Throws: `CommandFailure` if another launcher uses the directory, if it has other content, or if it cannot be
    ///   read or written.
    package init(path: String, nodes: Int) throws(CommandFailure) {
        self.path = path
        try makeDataDirectory(path)
        try Self.refuseIncompleteRestore(path)
        try Self.refuseStrangers(path)
        lock = try DirectoryLock.ofLauncher(path)
        do throws(CommandFailure) {
            // Check again, because a restore may have begun before the lock was taken.
            try Self.refuseIncompleteRestore(path)
            (manifest, clusterID, notice) = try Self.identify(path, nodes: nodes)
            let empty = (1...nodes).filter { !Self.hasData("\(path)/\(ServerScan.directoryName(of: $0))") }
            // A single server has no peer to confirm that the cluster is new.
            isNewCluster = manifest.isFounded == false && (empty.count == nodes || nodes == 1)
            serversWithoutData = manifest.isFounded == true ? empty : []
            if manifest.isFounded == true, empty.count == nodes {
                throw CommandFailure(code: .dataError, message: Self.totalLoss(at: path))
            }
        } catch {
            lock.close()
            throw error
        }
    }

    deinit { lock.close() }

    var isFounded: Bool { manifest.isFounded == true }

    /// Records that the cluster has had a leader. From now on, an empty server directory means lost data.
    func recordFounding() throws(CommandFailure) {
        manifest.isFounded = true
        try Self.write(manifest, path)
    }

    package func renameCluster(to id: ClusterID) throws(CommandFailure) {
        manifest.clusterID = "\(id)"
        manifest.isFounded = true
        try Self.write(manifest, path)
    }

    /// The message for a cluster of which no server has data.
    static func totalLoss(at path: String) -> String {
        "\(path) held the data of a cluster, and that of all its servers is gone. If the files were only moved, put "
            + "them back. For an empty cluster, choose another --data DIR.\nOtherwise "
            + RepairAdvice.restore(with: RepairAdvice().command, beside: path) + RepairAdvice().caveat
    }

    /// Whether this directory was ever used in the cluster. A server waiting to be added has an empty log.
    static func hasData(_ directory: String) -> Bool {
        guard FileManager.default.fileExists(atPath: directory) else { return false }
        do {
            return try !WriteAheadLog.isUnused(on: PosixDisk(directory: directory, createIfMissing: false))
        } catch {
            // Let the server report what is wrong with its data.
            return true
        }
    }

    static func list(_ path: String) throws(CommandFailure) -> [String] {
        do {
            return try FileManager.default.contentsOfDirectory(atPath: path)
        } catch {
            throw CommandFailure(code: .ioError, message: "cannot read the directory \(path): \(error)")
        }
    }

    /// Returns `names` sorted, without those that a failed start of an empty cluster may leave behind.
    static func strangers(among names: [String], in path: String) -> [String] {
        Set(names).subtracting(RaftStorage.ignoredNames + [lockName, temporaryName])
            .filter { !ServerScan.isEmptyServer($0, in: path) }.sorted()
    }

    /// Refuses a directory with other content, before any file is written to it.
    private static func refuseStrangers(_ path: String) throws(CommandFailure) {
        let names = try list(path)
        guard !names.contains(ClusterManifest.fileName), let first = strangers(among: names, in: path).first,
            try ServerScan(path: path, names: names).cluster(at: path) == nil
        else { return }
        throw CommandFailure(
            code: .dataError,
            message: """
                \(path) is not a cluster's directory: it has no \(ClusterManifest.fileName), but other files such as \
                '\(first)'; choose an empty directory with --data DIR
                """
        )
    }

    /// Finds the cluster's id in the manifest or else in the servers' data. If neither has one, creates a new one.
    private static func identify(
        _ path: String,
        nodes: Int
    ) throws(CommandFailure) -> (ClusterManifest, ClusterID, notice: String?) {
        let scan = ServerScan(path: path, names: try list(path))
        let content = try readManifest(path)
        if let content, let known = try ClusterManifest.reading(content, path: path),
            !scan.contradicts(known.clusterID)
        {
            try requireSize(known.manifest.nodes, nodes, path)
            return (known.manifest, known.clusterID, nil)
        }
        let file = "\(path)/\(ClusterManifest.fileName)"
        guard let clusterID = try scan.cluster(at: path) else {
            // A crash or full disk can leave an empty or zero-filled file. Any other content may be valuable.
            guard (content ?? []).allSatisfy({ $0 == 0 }) else {
                throw CommandFailure(
                    code: .dataError,
                    message: """
                        \(file) is damaged or not a manifest of this program, and there is no server's data next to it; \
                        delete it to start a new cluster here, or choose another --data DIR
                        """
                )
            }
            let new = ClusterID.random()
            let manifest = ClusterManifest(clusterID: new, nodes: nodes, created: Date())
            try write(manifest, path)
            return (manifest, new, nil)
        }
        if scan.count < nodes {
            throw CommandFailure(
                code: .dataError,
                message: """
                    \(path) has no valid \(ClusterManifest.fileName), and the directories of \(scan.count) servers, not \
                    \(nodes); start it with --nodes \(scan.count), or create the deleted directories again, empty
                    """
            )
        }
        try requireSize(scan.count, nodes, path)
        var manifest = ClusterManifest(clusterID: clusterID, nodes: nodes, created: Date())
        // There is data, so the cluster is not new. But it is unknown whether it has had a leader.
        manifest.isFounded = nil
        try write(manifest, path)
        let fault = content == nil ? "was missing" : "was damaged"
        return (manifest, clusterID, "\(file) \(fault) and was rebuilt from the servers' data, which is intact")
    }

    private static func requireSize(_ actual: Int, _ asked: Int, _ path: String) throws(CommandFailure) {
        guard actual != asked else { return }
        throw CommandFailure(
            code: .dataError,
            message: """
                \(path) holds a cluster of \(actual) servers; start it with --nodes \(actual), or choose another \
                --data DIR for one of \(asked)
                """
        )
    }

    private static let temporaryName = "\(ClusterManifest.fileName).new"

    static func write(_ manifest: ClusterManifest, _ path: String) throws(CommandFailure) {
        let content: [UInt8]
        do { content = try manifest.encoded() } catch {
            throw CommandFailure(code: .software, message: "cannot write the manifest: \(error)")
        }
        try replaceFile(
            directory: path,
            name: ClusterManifest.fileName,
            temporaryName: temporaryName,
            content: content,
            durably: true
        )
    }

    private static func readManifest(_ path: String) throws(CommandFailure) -> [UInt8]? {
        let file = "\(path)/\(ClusterManifest.fileName)"
        guard FileManager.default.fileExists(atPath: file) else { return nil }
        // A manifest has a few hundred bytes. A file that is cut at the limit is then refused as invalid.
        return try InputFile(file).start(count: ClusterManifest.maximumBytes)
    }
}

extension DirectoryLock {
    /// Locks the directory of a cluster.
    static func ofLauncher(_ path: String) throws(CommandFailure) -> DirectoryLock {
        let file = "\(path)/\(ClusterDirectory.lockName)"
        do throws(Errno) {
            return try DirectoryLock(try? .open(path, .directory)) { () throws(Errno) in
                try .open(file, [.readWrite, .create], permissions: 0o600)
            }
        } catch {
            guard error == .wouldBlock else { throw CommandFailure(cannot: "lock \(file)", error) }
            throw CommandFailure(
                code: .unavailable,
                message: """
                    another 'conclave cluster' is running on \(path); stop it, or choose another directory with \
                    --data DIR (and other ports with --port)
                    """
            )
        }
    }
}
