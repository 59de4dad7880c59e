import ConclaveAdmin
import ConclaveCluster
import ConclaveProgram
import ConclaveSystem
import ConclaveText
import RaftCore

/// Returns the output of `conclave inspect restore`, which needs no inspector.
func runRestore(_ repair: InspectRepair, isJSON: Bool) throws(CommandFailure) -> String {
    let directory = repair.words[1]
    let id = NodeID(UInt64(repair.serverID))
    var options = ActorClusterOptions(id: id, peers: [id: "127.0.0.1:0"], directory: directory)
    options.name = repair.name
    var newDirectories: [String] = []
    var existing = directory
    while !FileSystem.exists(existing), parentDirectory(of: existing) != existing {
        newDirectories.append(existing)
        existing = parentDirectory(of: existing)
    }
    if repair.words[0] == "-" {
        try withCopyOfStandardInput { (file) throws(CommandFailure) in
            defer { try? FileSystem.remove(file + ".restored") }
            try restore(file, options, into: directory)
        }
    } else {
        try restore(repair.words[0], options, into: directory)
    }
    if CurrentProcess.effectiveUser == 0 {
        let names = try attempt("read \(directory)", FileSystem.list(directory)).filter { $0 != "lost+found" }
        // The service's user must be able to write its data.
        for path in names.map({ "\(directory)/\($0)" }) + newDirectories {
            try FileOwnership(of: path, ownedLike: existing)?.give(to: path)
        }
    }
    let text =
        "restored. Start \(id) on \(directory), with the cluster name \(repair.name.jsonQuoted) unless it runs alone"
    return isJSON ? #"{"done":true}"# + "\n" : text.printable + "\n"
}

private func restore(_ file: String, _ options: ActorClusterOptions, into directory: String) throws(CommandFailure) {
    _ = try openBackup(file)
    var options = options
    options.restoreFrom = file
    let isRestored: Bool
    do {
        isRestored = try options.restoreIfDue { _ in
            StandardStreams.warn(
                "\(file).restored cannot be written, so it does not record this name. Use the name only once"
            )
        }
    } catch {
        throw CommandFailure(code: error is ClusterError ? .errorReply : .ioError, message: "\(error)".printable)
    }
    guard isRestored else {
        let message = "\(directory.printable) has data, which is never replaced. Choose an empty directory"
        throw CommandFailure(code: .errorReply, message: message)
    }
}
