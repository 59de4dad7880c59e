import ConclaveLauncher
import ConclaveProgram
import RaftLog

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif
#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Replaces a server's old data with the recovered data.
///
/// 1. The new data is written to `<path>.recovery-new`, with a note in it that says what is left to do.
/// 2. `<path>.recovery-new` becomes `<path>.recovery-ready`: the new data is complete.
/// 3. The old data moves to `<path>.old`.
/// 4. The new data moves to `<path>`.
/// 5. `cluster.json` gets the id of the new cluster.
/// 6. The note is removed.
///
/// A crash before step 3 leaves the old data in its place, and the next attempt starts again. After a later crash, the
/// next attempt completes the steps.
struct RecoveredData {
    /// What is left to do once the new data is complete. It is a file in the new data.
    struct Note: Codable {
        static let fileName = "RECOVERY"

        var oldCluster: String
        var newCluster: String
        var advice: String
    }

    let path: String
    /// Called before each of the steps 2 to 6. Tests interrupt there.
    let onStep: () throws -> Void

    var newPath: String { path + ".recovery-new" }
    private var readyPath: String { path + ".recovery-ready" }

    /// A name for the old data that is not in use.
    var oldPath: String {
        var (old, number) = (path + ".old", 1)
        while exists(old) {
            number += 1
            old = "\(path).old-\(number)"
        }
        return old
    }

    /// Swaps in the new data, which must be complete. The old data must be closed.
    func replace(_ launcher: LaunchedCluster?, _ note: Note, oldPath: String) throws {
        let content = try [UInt8](JSONEncoder().encode(note))
        try replaceFile(
            directory: newPath,
            name: Note.fileName,
            temporaryName: Note.fileName + ".tmp",
            content: content,
            durably: true
        )
        try move(newPath, to: readyPath)
        try move(path, to: oldPath)
        try move(readyPath, to: path)
        try complete(launcher, note)
    }

    /// Finishes an attempt interrupted after step 3 and returns advice for the operator. Otherwise cleans up any
    /// leftovers and returns nil.
    func resume() throws -> String? {
        if exists(readyPath) {
            if !exists(path) {
                try move(readyPath, to: path)
            } else if try WriteAheadLog.isUnused(on: PosixDisk(directory: path, createIfMissing: false)) {
                throw CommandFailure(
                    code: .dataError,
                    message: """
                        \(path) has no data. The data of a recovery that was interrupted is in \(readyPath). Stop the server, \
                        remove \(path), and run the command again
                        """
                )
            }
        }
        for left in [newPath, readyPath] where exists(left) {
            do { try FileManager.default.removeItem(atPath: left) } catch {
                throw CommandFailure(
                    code: .ioError,
                    message: "cannot remove \(left), which an earlier attempt left: \(error)"
                )
            }
        }
        guard let content = try? Data(contentsOf: URL(filePath: noteFile)),
            let note = try? JSONDecoder().decode(Note.self, from: content)
        else { return nil }
        try complete(ClusterID(hex: note.oldCluster).flatMap { try LaunchedCluster(of: path, $0) }, note)
        return note.advice
    }

    /// Fails if the data cannot be replaced by renaming `path`.
    func checkReplaceable() throws(CommandFailure) {
        var (own, parent) = (stat(), stat())
        guard lstat(path, &own) == 0, stat(parentDirectory(of: path), &parent) == 0 else { return }
        if own.st_mode & S_IFMT == S_IFLNK {
            throw CommandFailure(
                code: .usage,
                message: "\(path) is a symbolic link. Pass the directory that it points to"
            )
        }
        if own.st_dev != parent.st_dev {
            throw CommandFailure(
                code: .usage,
                message: "\(path) is a mount point and cannot be renamed. Move the data to a directory and pass that"
            )
        }
    }

    private var noteFile: String { "\(path)/\(Note.fileName)" }

    private func complete(_ launcher: LaunchedCluster?, _ note: Note) throws {
        try onStep()
        if let launcher, let new = ClusterID(hex: note.newCluster) { try launcher.directory.renameCluster(to: new) }
        try onStep()
        unlink(noteFile)
    }

    private func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }

    private func move(_ path: String, to newPath: String) throws {
        try onStep()
        guard rename(path, newPath) == 0 else { throw ioFailure("cannot rename \(path) to \(newPath)", errno) }
        try synchronizeDirectory(parentDirectory(of: path))
    }
}
