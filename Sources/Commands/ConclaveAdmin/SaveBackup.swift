import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveRaftLog
import ConclaveText
import RaftCore

/// Downloads a snapshot from the first server that delivers one. Replaces `path` only with a checked, durable file.
func saveBackup(to path: String, _ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode
{
    try requireRegularFile(path)
    var failures: [CommandFailure] = []
    for (place, address) in options.firstEndpoints.enumerated() {
        do throws(CommandFailure) {
            let info = try save(from: address, options, isLast: place == options.firstEndpoints.count - 1, to: path)
            guard path != "-" else { return .success }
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
    var info: SnapshotInfo?
    try saveFile(at: path) { (write) throws(CommandFailure) in
        try download(&source, write)
    } check: { (partial) throws(CommandFailure) in
        info = try checkBackup(partial, replacing: path, isForced: options.isForced)
    }
    guard let info else { preconditionFailure("the backup was not checked") }
    return info
}

private func download(_ source: inout BackupSource, _ write: ([UInt8]) throws(CommandFailure) -> Void)
    throws(CommandFailure)
{
    var progress = ProgressLine()
    defer { progress.clear() }
    let opened = try source.open()
    guard let id = opened.elements.first?.number, let size = opened.elements.last?.number else { throw refusal(opened) }
    var offset = 0
    while offset < size {
        progress.show("saved \(offset >> 20) of \(size >> 20) MB")
        let reply = try source.read(id, at: offset)
        guard case .bulk(let chunk) = reply, !chunk.isEmpty else { throw refusal(reply) }
        try write(Array(chunk))
        offset += chunk.count
    }
}

private func refusal(_ reply: RESPReply) -> CommandFailure {
    guard case .failure(let error) = reply else {
        return CommandFailure(code: .errorReply, message: "the reply is not a snapshot")
    }
    return CommandFailure(code: .errorReply, message: "\(error.code) \(error.message)")
}
