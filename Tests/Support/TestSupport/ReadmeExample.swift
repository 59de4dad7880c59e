import Foundation

/// The program under one heading of README.md. A test compiles a copy of it.
package struct ReadmeExample {
    private struct NoProgram: Error { let heading: String }

    /// What the program prints: the next block of its section, or else the comments after its calls of `print`.
    package let output: String

    package init(_ heading: String) throws {
        let readme = try String(contentsOf: repositoryRoot.appending(path: "README.md"), encoding: .utf8)
        let section = readme.components(separatedBy: "\n## ").first { $0.hasPrefix("\(heading)\n") }
        let parts: [String] = section?.components(separatedBy: "```") ?? []
        guard parts.count >= 3 else { throw NoProgram(heading: heading) }
        if parts.count >= 5 {
            output = parts[3].trimmingCharacters(in: .newlines)
        } else {
            let prints = Self.lines(of: parts[1]).filter { $0.hasPrefix("print(") }
            output = prints.compactMap { $0.components(separatedBy: "  // ").last }.joined(separator: "\n")
        }
    }

    private static func lines(of text: String) -> [String] {
        text.split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) }
    }
}
