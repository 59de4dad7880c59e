package import ConclaveHarness
package import ConclaveProgram
import ConclaveSystem

extension ChildProcess {
    /// Starts a server of the store.
    ///
    /// - Parameter logFile: standard error is appended to this file.
    /// - Throws: `CommandFailure` with `.ioError` if the system refuses.
    package static func start(
        _ program: String,
        arguments: [String],
        logFile: String,
        ending: Ending
    ) throws(CommandFailure) -> ChildProcess {
        let permissions = newFilePermissions(in: parentDirectory(of: logFile))
        let log = try attempt(
            "open \(logFile)",
            FileDescriptor.open(logFile, [.writeOnly, .create, .append], permissions: permissions)
        )
        defer { log.close() }
        return try attempt(
            "run \(program)",
            start(program, arguments: ["conclave"] + arguments, errors: log, ending: ending)
        )
    }
}

extension ChildExit {
    /// For example "was killed by signal 9", "exited with code 65 (…)".
    package var description: String {
        guard case .code(let code) = self else { return text }
        return text + Self.meaning(of: code)
    }

    /// Whether the server would exit again after a restart, because its arguments or its data are wrong.
    package var isPermanent: Bool {
        self == .code(ExitCode.usage.rawValue) || self == .code(ExitCode.dataError.rawValue)
    }

    private static func meaning(of code: Int32) -> String {
        switch ExitCode(rawValue: code) {
        case .usage: " (its arguments are invalid)"
        case .dataError: " (its data is corrupt or belongs to another cluster)"
        case .unavailable: " (a port is in use)"
        case .ioError: " (a file could not be read or written)"
        default: ""
        }
    }
}
