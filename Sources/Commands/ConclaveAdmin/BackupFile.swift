package import ConclaveProgram
import ConclaveRaft
package import ConclaveRaftLog

/// Opens a backup and checks its checksums. A backup has the format of a server's snapshot file.
///
/// - Parameter readsAll: false checks only the header and the trailer. A restore checks the rest while it copies.
/// - Throws: `.dataError` for a damaged file, `.ioError` if it cannot be read.
package func openBackup(_ path: String, readsAll: Bool = true) throws(CommandFailure) -> SnapshotReader {
    let file = InputFile(path)
    guard !file.isStandardInput else {
        throw CommandFailure(code: .usage, message: "a backup is read more than once. Pass a file, not standard input")
    }
    do {
        let (disk, name) = try PosixDisk.containing(path, opensReadOnly: true)
        let reader = try SnapshotReader(copy: name, on: disk)
        if readsAll { try reader.verify() }
        return reader
    } catch LogError.snapshotDamaged {
        throw damagedBackup(path)
    } catch LogError.unknownVersion {
        throw CommandFailure(code: .dataError, message: "\(path) has an unknown format. Use the program that saved it")
    } catch {
        throw CommandFailure(code: .ioError, message: "cannot read the backup: \(error)")
    }
}

/// The failure for an error of a restore. Nil unless the backup at `path` is damaged.
package func backupDamage(in error: any Error, at path: String) -> CommandFailure? {
    let cause = (error as? RaftNodeError)?.cause ?? error
    guard case .snapshotDamaged? = cause as? LogError else { return nil }
    return damagedBackup(path)
}

private func damagedBackup(_ path: String) -> CommandFailure {
    CommandFailure(
        code: .dataError,
        message: "\(path) is damaged, incomplete, or not from 'conclave snapshot save'. Use another backup, "
            + "or unpack this one if it is compressed"
    )
}

/// Checks a new backup. Unless it is forced, also checks that it does not replace a better one at `path`.
package func checkBackup(_ partial: String, replacing path: String, isForced: Bool) throws(CommandFailure)
    -> SnapshotInfo
{
    let backup = try openBackup(partial)
    guard !isForced, path != "-" else { return backup.info }
    let place: (disk: PosixDisk, name: String)
    do { place = try PosixDisk.containing(path, opensReadOnly: true) } catch {
        throw CommandFailure(code: .ioError, message: "cannot read the old backup: \(error)")
    }
    guard let rejectionReason = backup.rejectionReason(toReplacing: place.name, on: place.disk) else {
        return backup.info
    }
    let advice = "It is kept. Pass another name, or --force to replace it"
    throw CommandFailure(code: .errorReply, message: "\(path) \(rejectionReason). \(advice)")
}
