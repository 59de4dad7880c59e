import ConclaveSystem

/// The launcher's executable path. Restarted servers run whatever is there now, which allows rolling upgrades.
package struct ProgramFile {
    struct Version: Equatable {
        let identity: FileStatus.Identity
        /// `cp` over an existing file keeps its identity.
        let modified: Duration

        /// Nil if the file is missing.
        init?(of path: String) {
            guard let status = try? FileStatus(of: path) else { return nil }
            identity = status.identity
            modified = status.modified
        }
    }

    /// The running program, even if its file was replaced. Nil if the system has no such path.
    package static let running = CurrentProcess.stableExecutablePath

    package let path: String
    /// The version of the file when the launcher started.
    private let original: Version?

    /// Call this when the process starts, before the file can be replaced.
    package init(arguments: [String] = CommandLine.arguments) {
        let own = CurrentProcess.executablePath ?? arguments.first ?? "conclave"
        let original = Version(of: Self.running ?? own)
        self.original = original
        // Keeps a symbolic link as the path, because an upgrade may change the link.
        let candidates = Self.candidates(arguments.first ?? "")
        path = candidates.first { Version(of: $0) == original } ?? own
    }

    /// The word that starts this program in a shell, for commands that the launcher suggests.
    static var typed: String { shellWord(CommandLine.arguments.first ?? "conclave") }

    /// Whether the path now refers to a file other than the running one.
    var isReplaced: Bool { current != original }

    /// The version of the file that is there now. Nil if the file is missing.
    var current: Version? { Version(of: path) }

    private static func candidates(_ name: String) -> [String] {
        if name.contains("/") || name.isEmpty { return [name] }
        let folders = CurrentProcess.environmentVariable("PATH") ?? ""
        return folders.split(separator: ":").map { "\($0)/\(name)" }
    }
}
