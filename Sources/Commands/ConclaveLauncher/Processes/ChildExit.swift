import ConclaveProgram

package enum ChildExit: Equatable {
    case code(Int32)
    case signal(Int32)

    /// Decodes the status from `waitpid`. The layout is the same on Linux and macOS.
    package init(waitStatus: Int32) {
        let signal = waitStatus & 0x7f
        self = signal == 0 ? .code((waitStatus >> 8) & 0xff) : .signal(signal)
    }

    /// For example "was killed by signal 9", "exited with code 65 (…)".
    package var description: String {
        switch self {
        case .signal(let number): "was killed by signal \(number)"
        case .code(let code): "exited with code \(code)" + Self.meaning(of: code)
        }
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
