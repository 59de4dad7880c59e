package enum ChildExit: Equatable, Sendable {
    case code(Int32)
    case signal(Int32)

    /// Decodes the status from `waitpid`. The layout is the same on Linux and macOS.
    package init(waitStatus: Int32) {
        let signal = waitStatus & 0x7f
        self = signal == 0 ? .code((waitStatus >> 8) & 0xff) : .signal(signal)
    }

    /// For example "was killed by signal 9" or "exited with code 65".
    package var text: String {
        switch self {
        case .signal(let number): "was killed by signal \(number)"
        case .code(let code): "exited with code \(code)"
        }
    }
}
