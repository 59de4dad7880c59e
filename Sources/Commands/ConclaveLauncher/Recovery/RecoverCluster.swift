import Conclave
import ConclaveKeyValue
import ConclaveNet
package import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveSystem
import RaftCore
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

package struct RecoverOptions: Equatable {
    /// The directory of the server whose data is kept.
    var dataDirectory: String
    /// Do not ask for confirmation.
    var isConfirmed: Bool
    /// Nil if the data has to show it.
    var kind: DataKind?
    /// Recover even if other servers have more of the data.
    var isForced: Bool
    /// For asking the other servers, and for the commands in the advice.
    var passwordFile: SecretFile?
    /// If set, the new cluster gets the data of a backup.
    var restore: RestoreServer?

    package init(dataDirectory: String, isConfirmed: Bool = false, kind: DataKind? = nil, isForced: Bool = false) {
        self.isForced = isForced
        self.dataDirectory = dataDirectory
        self.isConfirmed = isConfirmed
        self.kind = kind
    }
}

/// Creates a new cluster with one member from the data of a stopped server, after a majority is permanently lost.
///
/// The new data replaces the old data, which is kept. If an earlier attempt was interrupted, this one completes it or
/// starts again.
/// - Parameters:
///   - command: how the operator has started this program, for the commands in the advice.
///   - ask: shows a question and returns whether the answer was yes.
///   - write: receives the text for standard output.
///   - onStep: see `RecoveredData`.
/// - Throws: `CommandFailure`. The old data is then still in its directory or where `RecoveredData` keeps it.
package func recoverCluster(
    _ options: RecoverOptions,
    command: [String] = ["conclave"],
    ask: (String) -> Bool,
    write: (String) -> Void,
    onStep: @escaping () throws -> Void = {}
) async throws -> ExitCode {
    let data = RecoveredData(path: options.dataDirectory, onStep: onStep)
    let path = data.givenPath
    try data.checkReplaceable()
    let interrupted = try data.resume()
    if let interrupted {
        write("An earlier recovery was interrupted, and is complete now.\n")
        // The earlier one may have had another backup, or none.
        if options.restore == nil {
            write(interrupted.advice)
            return .success
        }
    }
    let ownership = data.ownership
    defer { if let ownership { data.handBack(to: ownership) } }
    if let restore = options.restore {
        write(try restore.run(options, replacing: data, after: interrupted, ask: ask))
        return .success
    }
    let survivor = try SurvivingServer(path, kind: options.kind)
    defer { survivor.close() }
    var others = OtherServers(of: path)
    if !options.isForced {
        if survivor.kind == .store { others.askRunningServers(password: options.passwordFile?.secret) }
        try others.refuseNeedlessLoss()
    }
    guard options.isConfirmed || ask(survivor.question) else {
        // Without a terminal, the operator has not seen the question.
        let log = "\(path) has entries up to \(survivor.last.indexAndTerm)"
        throw CommandFailure(code: .usage, message: "nothing was changed; answer 'yes' or pass --yes. \(log)")
    }
    let launcher = try LaunchedCluster(of: path, survivor.identity.cluster)
    try data.prepare()
    // After a failure, the unfinished data would fill the server's disk.
    defer { try? data.removeNewPath() }
    let identity = try await survivor.beginNewCluster(in: data.newPath)
    let oldSuffix = try data.makeOldDirectory()
    let note = RecoveredData.Note(
        oldCluster: "\(survivor.identity.cluster)",
        newCluster: "\(identity.cluster)",
        oldSuffix: oldSuffix,
        advice: survivor.advice(
            path: path,
            oldData: data.whereOldDataIs(oldSuffix),
            RestartCommands(ShellCommand(command), identity, launcher, others.neighbours, owner: ownership?.user)
        )
    )
    try data.replace(launcher, note)
    write(note.advice)
    return .success
}

/// Asks on the terminal. Without a terminal, the answer is no.
package func askPerson(_ question: String) -> Bool {
    guard FileDescriptor.standardInput.isTerminal else { return false }
    StandardStreams.writeError(question)
    return readLine() == "yes"
}

/// The directory of `conclave cluster` that the server belongs to. Locked, so that the launcher cannot start meanwhile.
struct LaunchedCluster {
    let path: String
    let directory: ClusterDirectory
    let nodes: Int

    /// Nil if the server was started by hand.
    init?(of path: String, _ cluster: ClusterID) throws(CommandFailure) {
        guard let (parent, manifest) = Self.manifest(of: path, cluster) else { return nil }
        self.path = parent
        nodes = manifest.nodes
        directory = try ClusterDirectory(path: self.path, nodes: nodes)
    }

    /// If `path` is a symbolic link, the manifest may be beside the link or beside its target.
    static func manifest(of path: String, _ cluster: ClusterID) -> (parent: String, manifest: ClusterManifest)? {
        for parent in [path, FileSystem.resolve(path) ?? path].map(parentDirectory(of:)) {
            let file = InputFile("\(parent)/\(ClusterManifest.fileName)")
            guard let content = try? Data(file.start(count: ClusterManifest.maximumBytes)),
                let manifest = try? JSONDecoder().decode(ClusterManifest.self, from: content),
                manifest.clusterID == "\(cluster)"
            else { continue }
            return (parent, manifest)
        }
        return nil
    }
}

// MARK: - The survivor

/// A stopped server: what the operator is asked and told, and the first start of its new cluster.
private struct SurvivingServer {
    private let data: Survivor
    private let configuration: Configuration
    let kind: DataKind
    /// Nil for a server of the store.
    private let program: SurvivingProgram?

    init(_ path: String, kind given: DataKind?) throws(CommandFailure) {
        do {
            let data = try Survivor(.directory(path))
            self.data = data
            configuration = try data.configuration()
            let isLaunched = LaunchedCluster.manifest(of: path, data.identity.cluster) != nil
            guard let kind = try given ?? (isLaunched ? .store : DataKind.shown(by: data)) else {
                throw CommandFailure(
                    code: .dataError,
                    message: "the data in \(path) does not show its kind; pass '--kind store' for "
                        + "\(DataKind.store.owner), or '--kind program' for \(DataKind.program.owner)"
                )
            }
            self.kind = kind
            program = try kind == .store ? nil : SurvivingProgram(data)
        } catch let failure as CommandFailure {
            throw failure
        } catch let error as Survivor.NoData {
            let lack =
                error.hasLog
                ? "entries: there is nothing to keep" : "server's data; pass the --data directory of a server"
            throw CommandFailure(code: .dataError, message: "\(path) has no \(lack)")
        } catch LogError.alreadyInUse {
            throw CommandFailure(code: .unavailable, message: "the server of \(path) is running; stop it first")
        } catch {
            throw CommandFailure(code: .dataError, message: "\(error)")
        }
    }

    func close() { data.close() }

    var identity: LogIdentity { data.identity }

    var last: LogPosition { data.last }

    private var losses: String {
        let missing = data.missing.map {
            " It has lost entries \($0.lowerBound.rawValue) to \($0.upperBound.rawValue)."
        }
        let end = data.lostEnd.map { "\n\($0). The writes that are missing there are lost." }
        return """
            The data belongs to \(kind.owner).
            Server \(identity.node.rawValue) has everything up to entry \(last.indexAndTerm).\(missing ?? "")\(end ?? "")
            Data that only the other servers had is lost, even if clients were told that it was written. Writes whose outcome was
            unknown may have been applied.
            """
    }

    var question: String {
        """
        Makes server \(identity.node.rawValue) the only member of a new cluster. Do this only if a majority of the servers is permanently lost,
        or if this is the only server and its log is damaged.
        \(losses)
        To continue, type 'yes': 
        """
    }

    /// Writes the new data and starts it once as a single server. This applies all entries and takes a snapshot, which
    /// other servers will get first.
    func beginNewCluster(in path: String) async throws -> LogIdentity {
        if let program {
            do { return try program.beginNewCluster(in: path) } catch { throw Self.cannotWrite(error) }
        }
        let record = configuration.record(of: identity.node) ?? MemberRecord(identity.node)
        let system = ActorSystem("recover")
        let failure = FailureNote()
        let new: LogIdentity
        do {
            new = try data.beginCluster(.random(), of: record, in: .directory(path))
            let alone = Configuration(voters: [new.node])
            var settings = RaftServerConfiguration(id: new.node, cluster: new.cluster, founders: alone)
            // A session's id is an index, and the lost entries may have registered some.
            settings.lowestIndex = IndexJump.target(after: data.last.index.next)
            settings.onFailure = { reason in failure.reason.withLock { $0 = reason } }
            let server = try RaftServer(
                settings,
                machine: KeyValueMachine(),
                disk: PosixDisk(directory: path, createIfMissing: false),
                network: { RaftNetwork().transport(of: $0) },
                clock: nil,
                in: system
            )
            try await takeSnapshot(server, failure)
        } catch {
            await system.shutdown()
            throw Self.cannotWrite(error)
        }
        await system.shutdown()
        return new
    }

    private static func cannotWrite(_ error: any Error) -> CommandFailure {
        CommandFailure(code: .dataError, message: "the new cluster's data cannot be written: \(error)")
    }

    /// Waits until all entries are applied, then takes a snapshot.
    private func takeSnapshot(_ server: RaftServer<KeyValueMachine>, _ failure: FailureNote) async throws {
        // The new configuration and the new leader's first entry follow the old entries.
        while server.status.current.appliedIndex <= last.index.next {
            if let reason = failure.reason.withLock({ $0 }) {
                throw CommandFailure(code: .dataError, message: "\(reason)")
            }
            try await Task.sleep(for: .milliseconds(10))
        }
        let result: AdminResult = await withCheckedContinuation { continuation in
            server.takeSnapshot(AdminCompletion { continuation.resume(returning: $0) })
        }
        try result.get()
    }

    // MARK: What to do next

    func advice(path: String, oldData: String, _ commands: RestartCommands) -> String {
        let outcome = "\(losses)\n\(oldData)"
        if let program { return "\(outcome)\n\n\(program.nextSteps)\n" }
        return """
            Server \(identity.node.rawValue) is the only member of the new cluster \(commands.identity.cluster).
            \(outcome)

            \(commands.text(survivor: path, configuration))

            """
    }
}

private final class FailureNote: Sendable {
    let reason = Mutex<ExitReason?>(nil)
}
