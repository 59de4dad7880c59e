import ConclaveAdmin
import ConclaveProgram
import ConclaveStoreNode
import ConclaveText

/// The parsed and checked arguments. Parsing reads the files with secrets, and changes nothing.
enum CommandLineRequest: Equatable {
    /// Nil means the overview.
    case help(ProgramSubcommand?)
    case version
    case completion(CompletionShell)
    case cluster(ClusterOptions)
    case node(NodeOptions)
    case client(ClientOptions)
    case admin(AdminOptions)
    case recover(RecoverOptions)
    /// `sim`, `torture`, `check` or `inspect`. The types of their options are in modules that the store does not need.
    case tool(ScannedArguments)

    /// Parses the arguments after the program name.
    init(arguments: [String]) throws(UsageError) {
        guard let first = arguments.first else {
            throw UsageError(message: "no command given: 'conclave cluster' starts three servers")
        }
        let rest = Array(arguments.dropFirst())
        switch first {
        case "-h" where rest.first.map { ProgramSubcommand(rawValue: $0) == nil } == true:
            throw UsageError(message: "options follow the subcommand, as in 'conclave health -h HOST'")
        case "--help", "-h", "help":
            self = .help(rest.first.flatMap(ProgramSubcommand.init))
        case "--version":
            self = .version
        default:
            guard let subcommand = ProgramSubcommand(rawValue: first) else { throw Self.unknownSubcommand(first) }
            self = try Self.parse(subcommand, rest)
        }
    }

    /// The client's command may have any bytes. Other arguments must be UTF-8, or they would name another key or file.
    init(bytes arguments: [[UInt8]]) throws(UsageError) {
        try self.init(arguments: arguments.map { String(decoding: $0, as: UTF8.self) })
        var texts = arguments[...]
        if case .client(var options) = self {
            texts.removeLast(options.command.count)
            options.command = arguments[texts.endIndex...].map { String(exactly: $0[...]) }
            self = .client(options)
        }
        guard let invalid = texts.first(where: { String(validating: $0, as: UTF8.self) == nil }) else { return }
        throw UsageError(message: "'\(String(exactly: invalid[...]).excerpt)' is not UTF-8. Convert or rename it")
    }

    /// A probable mistake that does not prevent the command from running. Servers log their own warnings.
    var warning: String? {
        switch self {
        case .client(let options): options.warning
        case .admin(let options): options.warning
        default: nil
        }
    }

    /// The exit code if some of the standard output is lost.
    func codeWithoutOutput(insteadOf code: ExitCode) -> ExitCode {
        switch self {
        case .cluster, .node: return code
        case .client, .admin: break
        case .tool(let arguments) where arguments.subcommand == .inspect: break
        default: return .ioError
        }
        // A script must still learn that a change was refused, or may have been made.
        return code == .success ? .ioError : code
    }

    private static func unknownSubcommand(_ word: String) -> UsageError {
        let known = ProgramSubcommand.allCases.map(\.rawValue)
        let hint =
            closestSpelling(to: word, among: known + ["--help", "--version"]).map { "did you mean '\($0)'?" }
            ?? "choose one of: \(known.joined(separator: ", "))"
        let kind = word.hasPrefix("-") ? "option" : "subcommand"
        return UsageError(message: "there is no \(kind) '\(word)'; \(hint)")
    }

    private static func parse(_ subcommand: ProgramSubcommand, _ arguments: [String]) throws(UsageError) -> Self {
        let scanned = try ScannedArguments(arguments, subcommand: subcommand, wordsEndOptions: subcommand == .client)
        if scanned.has("--help") { return .help(subcommand) }
        if [.cluster, .node, .sim, .torture, .recover].contains(subcommand), let word = scanned.words.first {
            throw UsageError(message: "unexpected argument '\(word)': options begin with --", subcommand: subcommand)
        }
        return switch subcommand {
        case .cluster: .cluster(try ClusterOptions(scanned))
        case .node: .node(try NodeOptions(scanned))
        case .client: .client(try ClientOptions(scanned))
        case .sim, .torture, .check, .inspect: .tool(scanned)
        case .completion: .completion(try CompletionShell(scanned))
        case .recover: .recover(try RecoverOptions(scanned))
        case .status, .members, .add, .remove, .promote, .demote, .change, .transfer, .snapshot, .health, .hash:
            .admin(try AdminOptions(subcommand, scanned))
        }
    }
}
