import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaftLog
import ConclaveText
import RaftCore

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Downloads a snapshot from the first server that delivers one. Replaces `path` only with a checked, durable file.
func saveBackup(to path: String, _ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode
{
    var status = stat()
    if lstat(path, &status) == 0, status.st_mode & S_IFMT != S_IFREG {
        throw CommandFailure(code: .ioError, message: "\(path) is not a regular file. Pass the name of a file")
    }
    var failures: [CommandFailure] = []
    for (place, address) in options.firstEndpoints.enumerated() {
        do throws(CommandFailure) {
            let info = try save(from: address, options, isLast: place == options.firstEndpoints.count - 1, to: path)
            let row = [path, "\(info.sizeBytes)", "\(info.position.index.rawValue)", "\(address)"]
            write(AdminTable(["saved", "bytes", "index", "endpoint"], [row]).output(json: options.json))
            return .success
        } catch {
            // The failure is local, so trying another server would not help.
            if error.code == .ioError { throw error }
            failures.append(CommandFailure(code: error.code, message: "\n  \(address): \(error.message.printable)"))
        }
    }
    throw CommandFailure(
        code: failures.allSatisfy { $0.code == .unavailable } ? .unavailable : .errorReply,
        message: "no backup was saved:" + failures.map(\.message).joined()
    )
}

private func save(from address: HostAddress, _ options: AdminOptions, isLast: Bool, to path: String)
    throws(CommandFailure) -> SnapshotInfo
{
    var source = try BackupSource(address, options, isLast: isLast)
    let partial = "\(path).partial-\(String(UInt32.random(in: .min ... .max), radix: 16))"
    let descriptor = open(partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw ioFailure("cannot create \(path)", errno) }
    defer {
        close(descriptor)
        unlink(partial)
    }
    try download(&source, into: descriptor, path)
    guard synchronize(descriptor) else { throw ioFailure("cannot write \(path)", errno) }
    let info = try openBackup(partial).info
    guard rename(partial, path) == 0 else { throw ioFailure("cannot replace \(path)", errno) }
    try synchronizeDirectory(parentDirectory(of: path))
    return info
}

private func download(_ source: inout BackupSource, into descriptor: Int32, _ path: String) throws(CommandFailure) {
    var progress = ProgressLine()
    defer { progress.clear() }
    let opened = try source.open()
    guard let id = opened.elements.first?.number, let size = opened.elements.last?.number else { throw refusal(opened) }
    var offset = 0
    while offset < size {
        progress.show("saved \(offset >> 20) of \(size >> 20) MB")
        let reply = try source.read(id, at: offset)
        guard case .bulk(let chunk) = reply, !chunk.isEmpty else { throw refusal(reply) }
        let written = chunk.withUnsafeBytes { writeAll($0, to: descriptor) }
        guard written == chunk.count else { throw ioFailure("cannot write \(path)", errno) }
        offset += written
    }
}

private func refusal(_ reply: RESPReply) -> CommandFailure {
    guard case .failure(let error) = reply else {
        return CommandFailure(code: .errorReply, message: "the reply is not a snapshot")
    }
    return CommandFailure(code: .errorReply, message: "\(error.code) \(error.message)")
}
