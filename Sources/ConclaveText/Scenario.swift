// The scenario format: commands for a cluster, each followed by its expected output.

/// Commands, each with its expected output.
///
/// A line that starts with `#` is a comment, and one that starts with `>` is a command. The lines after a command, up
/// to the next blank line, comment or command, are its expected output.
package struct Scenario: Sendable {
    /// A comment or blank line, or a command with its output.
    package enum Part: Hashable, Sendable {
        case text(String)
        case command(String, output: [String])
    }

    package var parts: [Part]

    /// Splits a file into its parts.
    package init(parsing text: String) {
        parts = []
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        if lines.last == "" { lines.removeLast() }
        for line in lines {
            if line.hasPrefix(">") {
                parts.append(.command(String(line.dropFirst().drop { $0 == " " }), output: []))
            } else if line.isEmpty || line.hasPrefix("#") {
                parts.append(.text(line))
            } else if case .command(let command, let output)? = parts.last {
                parts[parts.count - 1] = .command(command, output: output + [line])
            } else {
                parts.append(.text(line))
            }
        }
    }

    /// The first comment line.
    package var title: String {
        for case .text(let line) in parts where line.hasPrefix("#") { return String(line.dropFirst(2)) }
        return "untitled"
    }

    /// The file's text.
    package var text: String {
        var text = ""
        for part in parts {
            switch part {
            case .text(let line): text += line + "\n"
            case .command(let command, let output):
                text += "> \(command)\n"
                for line in output { text += line + "\n" }
            }
        }
        return text
    }
}
