import ConclaveRaftLog
package import RaftCore

/// The paragraphs of advice that a server and a launcher share. Each command has its own line, after two spaces.
package struct RepairAdvice {
    /// How the operator has started the server or the launcher.
    package let command: ShellCommand

    package init(_ command: ShellCommand = .current) { self.command = command }

    package static func lines(_ commands: [String?]) -> String {
        commands.compactMap { $0 }.map { "\n  \($0)" }.joined()
    }

    /// - Parameters:
    ///   - directory: nil if the server already runs without its old data.
    ///   - endpoints: the client addresses of the other servers.
    package func replacement(
        of id: NodeID,
        emptying directory: String?,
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
                directory.flatMap(ServerDirectory.commandToEmpty),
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
        return "restore a backup, which loses all writes after that backup. Set BACKUP to its file, and run:"
            + lines(["\(restoring) --restore \"$BACKUP\""])
    }
}

extension Configuration {
    /// False for a server that was added as a voter, and has not caught up yet.
    package func staysLearner(_ id: NodeID) -> Bool { learners.contains(id) && record(of: id)?.isToBePromoted != true }
}
