import Foundation

/// The program under one heading of README.md. A test compiles a copy of it.
package struct ReadmeExample {
    private struct NoProgram: Error { let heading: String }

    private let code: [String]
    /// What the program prints: the next block of its section, or else the comments after its calls of `print`.
    package let output: String

    package init(_ heading: String) throws {
        let readme = try String(contentsOf: repositoryRoot.appending(path: "README.md"), encoding: .utf8)
        let section = readme.components(separatedBy: "\n## ").first { $0.hasPrefix("\(heading)\n") }
        let parts: [String] = section?.components(separatedBy: "```") ?? []
        guard parts.count >= 3 else { throw NoProgram(heading: heading) }
        code = Array(Self.lines(of: parts[1]).dropFirst())
        if parts.count >= 5 {
            output = parts[3].trimmingCharacters(in: .newlines)
        } else {
            let prints = code.filter { $0.hasPrefix("print(") }
            output = prints.compactMap { $0.components(separatedBy: "  // ").last }.joined(separator: "\n")
        }
    }

    /// Nil if the caller's file has all lines of the program, in the same order.
    package func firstMissingLine(in file: String = #filePath) throws -> String? {
        var rest = Self.lines(of: try String(contentsOfFile: file, encoding: .utf8))[...]
        for line in code {
            guard let place = rest.firstIndex(of: line) else { return line }
            rest = rest[(place + 1)...]
        }
        return nil
    }

    private static func lines(of text: String) -> [String] {
        text.split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) }
    }
}
