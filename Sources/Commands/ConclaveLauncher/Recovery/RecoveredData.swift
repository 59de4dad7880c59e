import ConclaveProgram
import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveSystem

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Replaces a server's old data with the recovered data. The directory itself stays, with its owner and permissions and
/// with all other files. So it may be a mount point, and its parent need not be writable.
///
/// 1. The new data is written to the subdirectory `recovery.new`, with a note that says what is left to do.
/// 2. `recovery.new` becomes `recovery.ready`: the new data is complete. From now on, no server opens the directory.
/// 3. The old files move to `<path>.old` or, if that is not possible, to the subdirectory `recovery.old`.
/// 4. `recovery.ready` becomes `recovery.moving`, and the new files move into the directory.
/// 5. `cluster.json` gets the id of the new cluster.
/// 6. `recovery.moving` is removed.
///
/// A crash before step 2 leaves the old data in its place, and the next attempt starts again. After a later crash, the
/// next attempt completes the steps.
struct RecoveredData {
    /// What is left to do once the new data is complete.
    struct Note: Codable {
        static let fileName = "RECOVERY"

        var oldCluster: String
        var newCluster: String
        /// Follows the directory's path in the path for the old data.
        var oldSuffix: String
        var advice: String
    }

    /// May be a symbolic link.
    let givenPath: String
    /// The directory itself.
    let path: String
    /// Called before each change from step 2 on. Tests interrupt there.
    let onStep: () throws -> Void

    init(path: String, onStep: @escaping () throws -> Void) {
        var given = path
        while given.count > 1, given.hasSuffix("/") { given.removeLast() }
        let resolved = FileSystem.resolve(given) ?? given
        // A suffix would change the meaning of these names.
        if [".", ".."].contains(given.split(separator: "/").last) { given = resolved }
        givenPath = given
        self.path = ServerDirectory.isLink(given) ? resolved : given
        self.onStep = onStep
    }

    var newPath: String { "\(path)/recovery.new" }
    private var readyPath: String { "\(path)/\(WriteAheadLog.exchangeNames.ready)" }
    private var movingPath: String { "\(path)/\(WriteAheadLog.exchangeNames.moving)" }

    /// The owner and permissions of the log, or else of the snapshot, or else of the directory.
    var ownership: FileOwnership? {
        let file = (try? dataFiles(in: path))?.first { $0.hasPrefix("segment-") || $0.hasPrefix("snapshot-") }
        return file.flatMap { FileOwnership(of: "\(path)/\($0)") } ?? directoryOwnership?.forFile
    }

    /// Nil if this user cannot pass it on. Under Kubernetes, a volume belongs to root, and its group may write.
    private var directoryOwnership: FileOwnership? {
        FileOwnership(of: path).flatMap { [0, $0.user].contains(CurrentProcess.effectiveUser) ? $0 : nil }
    }

    /// The caller closes the lock.
    func lock() throws(CommandFailure) -> (disk: PosixDisk, lock: DiskFile) {
        do throws(DiskError) {
            let disk = try PosixDisk(directory: path, createIfMissing: false)
            return (disk, try disk.lock())
        } catch {
            guard case .lockHeld = error.cause else { throw CommandFailure(code: .ioError, message: "\(error)") }
            throw CommandFailure(code: .unavailable, message: "another process uses \(path); stop it first")
        }
    }

    /// Opening the old log may create files. If they stayed root's, the server could not use them.
    func handBack(to ownership: FileOwnership) {
        guard ownership.user != CurrentProcess.effectiveUser else { return }
        for name in ((try? dataFiles(in: path)) ?? []) + [PosixDisk.lockName]
        where FileOwnership(of: "\(path)/\(name)")?.user == CurrentProcess.effectiveUser {
            try? ownership.give(to: "\(path)/\(name)")
        }
    }

    /// Creates `newPath`, which only this user can read. The caller has locked the directory.
    func prepare() throws(CommandFailure) {
        try removeNewPath()
        try attempt("create \(newPath)", FileSystem.makeDirectory(newPath, permissions: 0o700))
    }

    func removeNewPath() throws(CommandFailure) {
        guard exists(newPath) else { return }
        do { try FileManager.default.removeItem(atPath: newPath) } catch {
            throw CommandFailure(code: .ioError, message: "cannot remove \(newPath): \(error)")
        }
    }

    /// Creates an empty directory for the old data, and returns its suffix. Moving it there proves that files can move.
    func makeOldDirectory() throws(CommandFailure) -> String {
        let made = "\(newPath)/old"
        try attempt("create \(made)", FileSystem.makeDirectory(made, permissions: 0o700))
        try directoryOwnership?.give(to: made)
        var fault = Errno.fileExists
        for stem in [".old", "/recovery.old"] {
            for suffix in (1...).lazy.map({ $0 == 1 ? stem : "\(stem)-\($0)" }) {
                // This replaces an empty directory, which an interrupted attempt may have left.
                do { try FileSystem.rename(made, to: path + suffix) } catch {
                    fault = error
                    guard [.directoryNotEmpty, .fileExists, .notDirectory].contains(error), exists(path + suffix) else {
                        break
                    }
                    continue
                }
                try synchronizeDirectory(parentDirectory(of: path + suffix))
                return suffix
            }
        }
        throw CommandFailure(cannot: "create a directory for the old data in \(path)", fault)
    }

    /// Tells the operator. A repeated command moves the result of the earlier one, so the first data is elsewhere.
    func whereOldDataIs(_ suffix: String, after interrupted: Note? = nil) -> String {
        let stem = suffix.prefix { $0 != "-" }
        let earlier = Array((1...).lazy.map { $0 == 1 ? "\(stem)" : "\(stem)-\($0)" }.prefix { $0 != suffix })
        func advice(_ suffix: String) -> String {
            "The old data is in \(path)\(suffix); delete it when you are sure that you do not need it."
        }
        if let interrupted {
            return "\(advice(interrupted.oldSuffix))\n\(path)\(suffix) has only the result of the interrupted attempt."
        }
        if earlier.isEmpty { return advice(suffix) }
        return "\(advice(suffix))\nThe data from before earlier attempts is in "
            + "\(earlier.map { path + $0 }.joined(separator: ", ")). It may have writes that no other directory has."
    }

    /// Swaps in the new data, which must be complete. The caller has locked the directory.
    func replace(_ launcher: LaunchedCluster?, _ note: Note) throws {
        try replaceFile(
            directory: newPath,
            name: Note.fileName,
            temporaryName: Note.fileName + ".tmp",
            content: try [UInt8](JSONEncoder().encode(note)),
            durably: true
        )
        let ownership = ownership
        for name in try dataFiles(in: newPath) + [Note.fileName] { try ownership?.give(to: "\(newPath)/\(name)") }
        try directoryOwnership?.give(to: newPath)
        try move(newPath, to: readyPath)
        try exchangeFiles(note)
        try complete(launcher, note)
    }

    /// Finishes an attempt that was interrupted after step 2, and returns its note. Nil if there is no such attempt.
    func resume() throws -> Note? {
        guard let staged = [readyPath, movingPath].first(where: exists) else { return nil }
        let (disk, lock) = try self.lock()
        defer { disk.close(lock) }
        let file = "\(staged)/\(Note.fileName)"
        guard let content = try? Data(contentsOf: URL(filePath: file)),
            let note = try? JSONDecoder().decode(Note.self, from: content),
            [".old", "/recovery.old"].contains(where: note.oldSuffix.hasPrefix),
            !note.oldSuffix.dropFirst().contains("/")
        else { throw CommandFailure(code: .dataError, message: "\(file) is missing or damaged. Restore a backup") }
        try exchangeFiles(note)
        try complete(ClusterID(hex: note.oldCluster).flatMap { try LaunchedCluster(of: givenPath, $0) }, note)
        return note
    }

    func checkReplaceable() throws(CommandFailure) {
        guard exists(path + ".recovery-ready") || exists("\(path)/\(Note.fileName)") else { return }
        throw CommandFailure(
            code: .dataError,
            message: "\(path) has an unfinished recovery of data format 2. To complete it, run the command again "
                + "with the program that began it"
        )
    }

    private func exchangeFiles(_ note: Note) throws {
        if exists(readyPath) {
            try moveDataFiles(from: path, to: path + note.oldSuffix)
            try move(readyPath, to: movingPath)
        }
        try moveDataFiles(from: movingPath, to: path)
    }

    private func complete(_ launcher: LaunchedCluster?, _ note: Note) throws {
        try onStep()
        if let launcher, let new = ClusterID(hex: note.newCluster) { try launcher.directory.renameCluster(to: new) }
        // The note must not disappear before its directory does.
        try move(movingPath, to: newPath)
        try removeNewPath()
    }

    private func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }

    private func dataFiles(in directory: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory).filter(ServerDirectory.isDataFile).sorted()
    }

    private func moveDataFiles(from source: String, to target: String) throws {
        for name in try dataFiles(in: source) { try move("\(source)/\(name)", to: "\(target)/\(name)") }
        try synchronizeDirectory(source)
    }

    private func move(_ path: String, to newPath: String) throws {
        try onStep()
        try attempt("rename \(path) to \(newPath)", FileSystem.rename(path, to: newPath))
        try synchronizeDirectory(parentDirectory(of: newPath))
    }
}
