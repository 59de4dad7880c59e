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
    options.isRestoreForced = repair.isForced
    // The service's user must be able to write its data, also after an interrupted restore.
    options.storage.keepsOwner = true
    if repair.words[0] == "-" {
        try withCopyOfStandardInput { (file) throws(CommandFailure) in try restore(file, options, isCopy: true) }
    } else {
        try restore(repair.words[0], options, isCopy: false)
    }
    let text =
        "restored. Start \(id) on \(directory), with the cluster name \(repair.name.jsonQuoted) unless it runs alone"
    return isJSON ? #"{"done":true}"# + "\n" : text.printable + "\n"
}

private func restore(_ file: String, _ options: ActorClusterOptions, isCopy: Bool) throws(CommandFailure) {
    _ = try openBackup(file, readsAll: false)
    var options = options
    options.restoreFrom = file
    let isRestored: Bool
    do {
        isRestored = try options.restoreIfDue(recordsName: !isCopy, forceAdvice: "pass --force") { _ in
            StandardStreams.warn(
                "\(file).restored cannot be written, so it does not record this name. Use the name only once"
            )
        }
    } catch {
        if let damage = backupDamage(in: error, at: file) { throw damage }
        throw CommandFailure(code: error is ClusterError ? .errorReply : .ioError, message: "\(error)".printable)
    }
    guard isRestored else {
        let message =
            "\(options.storage.location.printable) has data, which is never replaced. Choose an empty directory"
        throw CommandFailure(code: .errorReply, message: message)
    }
}
