// The scenario format: commands for a cluster, each followed by its expected output.

/// Commands, each with its expected output.
///
/// A line that starts with `#` is a comment, and one that starts with `>` is a command. The lines after a command, up
/// to the next blank line, comment or command, are its expected output. Spaces around a line do not count.
package struct Scenario: Sendable {
    /// A command with its output, or any other line.
    package enum Part: Hashable, Sendable {
        case text(String)
        case command(String, output: [String])
    }

    package var parts: [Part]

    /// Splits a file into its parts.
    package init(parsing text: String) throws(TextError) { self.init(try TextLines.split(text.utf8, .faults)) }

    package init(_ lines: [TextLine]) {
        parts = []
        var rest = lines.map(\.text)[...]
        while let line = rest.popFirst() {
            guard line.utf8.first == UInt8(ascii: ">") else {
                parts.append(.text(line))
                continue
            }
            let output = rest.prefix { !Self.isComment($0) && $0.utf8.first != UInt8(ascii: ">") }
            rest.removeFirst(output.count)
            parts.append(.command(String(line.unicodeScalars.dropFirst()).trimmed, output: Array(output)))
        }
    }

    /// Whether a line is a comment or blank.
    package static func isComment(_ line: String) -> Bool { line.isEmpty || line.utf8.first == UInt8(ascii: "#") }

    /// Each part with the number of its first line.
    package var numberedParts: [(line: Int, part: Part)] {
        var line = 1
        return parts.map { part in
            defer { if case .command(_, let output) = part { line += 1 + output.count } else { line += 1 } }
            return (line, part)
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
