package import ConclaveProgram
package import ConclaveRaftLog
import ConclaveText

/// Opens a backup and checks all its checksums. A backup is a copy of a server's snapshot file.
///
/// - Throws: `.dataError` for a damaged file, `.ioError` if it cannot be read.
package func openBackup(_ path: String) throws(CommandFailure) -> SnapshotReader {
    let file = InputFile(path)
    guard !file.isStandardInput else {
        throw CommandFailure(code: .usage, message: "a backup is read more than once. Pass a file, not standard input")
    }
    if file.isRegular, let start = try? file.start(count: TextEncoding.startBytes),
        case .compressed(let program) = TextEncoding(start: start)
    {
        throw CommandFailure(code: .dataError, message: "\(path) is compressed with \(program). Unpack it first")
    }
    do {
        let disk = try PosixDisk(directory: parentDirectory(of: path), createIfMissing: false, opensReadOnly: true)
        let name = path.split(separator: "/").last.map(String.init) ?? path
        let reader = try SnapshotReader(copy: name, on: disk)
        try reader.verify()
        return reader
    } catch LogError.snapshotDamaged {
        throw CommandFailure(
            code: .dataError,
            message: "\(path) is damaged, incomplete, or not from 'conclave snapshot save'. Use another backup"
        )
    } catch LogError.unknownVersion {
        throw CommandFailure(code: .dataError, message: "\(path) is incompatible. Use the release that saved it")
    } catch {
        throw CommandFailure(code: .ioError, message: "cannot read the backup: \(error)")
    }
}
