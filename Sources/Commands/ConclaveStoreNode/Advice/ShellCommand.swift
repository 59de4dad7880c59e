import ConclaveRaftLog

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A command of this program that an operator can paste into a shell, in any directory.
package struct ShellCommand: CustomStringConvertible {
    private static let pathOptions = ["--data", "-d", "--password-file", "--cluster-secret-file", "--old-secret-file"]

    package let program: String
    /// The subcommand and its arguments. An option begins a new group, which ends with its values.
    private var groups: [[String]] = [[]]

    /// The command that has started this process.
    package static var current: ShellCommand { ShellCommand(CommandLine.arguments) }

    /// `arguments` begin with the program.
    package init(_ arguments: [String]) {
        let first = arguments.first ?? "conclave"
        program = first.contains("/") ? Self.absolute(first) : first
        for word in arguments.dropFirst() { append(word) }
    }

    package static func absolute(_ path: String) -> String {
        if path.hasPrefix("/") { return path }
        return "\(FileManager.default.currentDirectoryPath)/\(path.dropFirst(path.hasPrefix("./") ? 2 : 0))"
    }

    /// Another subcommand of the same program.
    package func subcommand(_ words: String...) -> ShellCommand { ShellCommand([program] + words) }

    package func value(of option: String) -> String? { groups.first { $0.first == option }?.last }

    package func without(_ options: String...) -> ShellCommand {
        var command = self
        command.groups.removeAll { $0.first.map(options.contains) == true }
        return command
    }

    /// Replaces the option's value. Nil removes the option.
    package func with(_ option: String, _ value: String?) -> ShellCommand {
        var command = without(option)
        if let value { command.append("\(option)=\(value)") }
        return command
    }

    /// Names the files of `folder` in another folder.
    func movingFiles(from folder: String, to other: String) -> ShellCommand {
        var command = self
        command.groups = groups.map { words in
            words.map { $0.hasPrefix("\(folder)/") ? "\(other)\($0.dropFirst(folder.count))" : $0 }
        }
        return command
    }

    package var description: String { ([program] + groups.joined()).map(\.shellQuoted).joined(separator: " ") }

    private mutating func append(_ word: String) {
        guard word.hasPrefix("-"), word.dropFirst().first?.isNumber == false else { return append(value: word) }
        let parts = word.split(separator: "=", maxSplits: 1)
        groups.append([String(parts[0])])
        if parts.count == 2 { append(value: String(parts[1])) }
    }

    private mutating func append(value: String) {
        let isPath = groups.last?.first.map(Self.pathOptions.contains) == true && value != "-"
        groups[groups.count - 1].append(isPath ? Self.absolute(value) : value)
    }
}
