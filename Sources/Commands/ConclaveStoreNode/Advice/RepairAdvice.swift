import ConclaveRaftLog
import ConclaveSystem
package import RaftCore

/// The paragraphs of advice that a server and a launcher share. Each command has its own line, after two spaces.
package struct RepairAdvice {
    /// From where a unit is assumed to load its credentials. systemd does not tell a service.
    private static let credentialSource = "/etc/conclave"
    package static let joiningService = "For a service, see 'Replace a server that lost its data' in the manual"

    /// How the operator has started the server or the launcher, with files that outlast this process.
    package let command: ShellCommand
    /// Empty, or a new line that says what the commands assume.
    package let caveat: String
    /// Whether systemd or a container has started this process. Its command is then of no use in a shell: it would run
    /// as another user, and leave files that the service cannot open. A server under an init program such as `tini` is
    /// not process 1, so it is not recognized.
    private let isService: Bool

    package init(_ command: ShellCommand = .current) {
        // systemd removes this folder when the process exits.
        let credentials = CurrentProcess.environmentVariable("CREDENTIALS_DIRECTORY").flatMap { $0.isEmpty ? nil : $0 }
        let lasting = credentials.map { command.movingFiles(from: $0, to: Self.credentialSource) } ?? command
        let assumption = "\nThe commands assume that the unit loads its credentials from \(Self.credentialSource)"
        self.command = lasting
        caveat = lasting.description == command.description ? "" : assumption
        isService = CurrentProcess.environmentVariable("INVOCATION_ID") != nil || CurrentProcess.id == 1
    }

    /// The last step of a server's repair, on a new line.
    /// - Parameter dropped: the options that the server must no longer have.
    func start(byHand: ShellCommand, without dropped: [String]) -> String {
        let present = dropped.filter { command.value(of: $0) != nil }
        let exception = present.isEmpty ? "" : ", but without \(present.joined(separator: " and "))"
        let usual = "\nThen start the server as usual\(exception)."
        guard !isService else { return usual + " Under systemd, use 'systemctl start'." }
        let start = present.reduce(byHand) { $0.without($1) }
        return usual + " Unless it is a service, run:" + Self.lines(["\(start)"])
    }

    package static func lines(_ commands: [String?]) -> String {
        commands.compactMap { $0 }.map { "\n  \($0)" }.joined()
    }

    /// - Parameters:
    ///   - directory: nil if the server already runs without its old data.
    ///   - joinFile: is created in the emptied directory.
    ///   - endpoints: the client addresses of the other servers.
    package func replacement(
        of id: NodeID,
        emptying directory: String?,
        leaving joinFile: JoinFile? = nil,
        at peerAddress: String,
        through endpoints: [String],
        isMember: Bool = true,
        isLearner: Bool
    ) -> String {
        func admin(_ subcommand: ShellCommand) -> String {
            let asking = subcommand.with("--endpoints", endpoints.joined(separator: ","))
            return "\(asking.with("--password-file", command.value(of: "--password-file")))"
        }
        let number = "\(id.rawValue)"
        let steps =
            switch (isMember, directory != nil) {
            case (true, true): "remove server \(number), empty its directory, and add it again"
            case (true, false): "remove server \(number), and add it again"
            case (false, true): "empty the directory of server \(number), and add it again"
            case (false, false): "add server \(number) again"
            }
        let text = """
            An intact majority has all acknowledged writes. Never restore one server from a copy: that can lose them.
            While that majority runs, \(steps).
            Stop if a command fails\(isMember ? ", unless the server was removed already" : ""):
            """
        return text
            + Self.lines([
                isMember ? admin(command.subcommand("remove", number)) : nil,
                directory.flatMap { ServerDirectory.commandToEmpty($0, leaving: joinFile) },
                admin(command.subcommand("add", number, peerAddress)) + (isLearner ? " --learner" : ""),
            ])
    }

    package func recovery(of directory: String) -> String {
        let subcommand = command.subcommand("recover", "--yes", "--kind", "store").with("--data", directory)
        return "\(subcommand.with("--password-file", command.value(of: "--password-file")))"
    }

    /// - Parameters:
    ///   - launcher: a `cluster` command.
    ///   - directory: the unusable data. The restored cluster gets a directory beside it.
    package static func restore(with launcher: ShellCommand, beside directory: String) -> String {
        let old = ShellCommand.absolute(directory).split(separator: "/").joined(separator: "/")
        let restoring = launcher.without("-d", "--restore", "--replace").with("--data", "/\(old)-restored")
        return restore(running: "\(restoring)")
    }

    static func restore(running command: String) -> String {
        "restore a backup, which loses all writes after that backup. Set BACKUP to its file, and run:"
            + lines(["\(command) --restore \"$BACKUP\""])
    }
}

extension Configuration {
    /// False for a server that was added as a voter, and has not caught up yet.
    package func staysLearner(_ id: NodeID) -> Bool { learners.contains(id) && record(of: id)?.isToBePromoted != true }
}
