import ConclaveTestSupport
// Compares Sources/Manual/Raft with the code.

import Foundation
import Testing

@Suite struct DocumentationTests {
    private static let catalogue = repositoryRoot.appending(path: "Sources/Manual/Raft")

    private static func articles() throws -> [(name: String, text: String)] {
        try FileManager.default.contentsOfDirectory(at: catalogue, includingPropertiesForKeys: nil)
            .filter { $0.pathExtension == "md" }
            .map { ($0.deletingPathExtension().lastPathComponent, try String(contentsOf: $0, encoding: .utf8)) }
    }

    private static func source() throws -> String {
        let folder = repositoryRoot.appending(path: "Sources/Raft/ConclaveRaft").resolvingSymlinksInPath()
        let files = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
        return try (files?.allObjects as? [URL] ?? []).filter { $0.pathExtension == "swift" }
            .map { try String(contentsOf: $0, encoding: .utf8) }.joined(separator: "\n")
    }

    @Test("all examples in the Raft articles are compiled, with the same lines in order")
    func examplesAreCompiled() throws {
        let snippets = try [
            "Raft/ConclaveRaftTests/DocumentationSnippets", "Faults/ConclaveSimulationTests/LockServiceSnippets",
        ]
        .flatMap { lines(try String(contentsOf: repositoryRoot.appending(path: "Tests/\($0).swift"), encoding: .utf8)) }
        var count = 0
        for article in try Self.articles() {
            for fenced in article.text.components(separatedBy: "```swift\n").dropFirst() {
                count += 1
                var compiled = snippets[...]
                for line in lines(try #require(fenced.components(separatedBy: "```").first)) {
                    guard let place = compiled.firstIndex(of: line) else {
                        Issue.record("\(article.name): not compiled: \(line)")
                        break
                    }
                    compiled = compiled[(place + 1)...]
                }
            }
        }
        #expect(count > 5)
    }

    /// The non-empty lines without indentation and without `private`, which only the tests need.
    private func lines(_ text: String) -> [String] {
        text.components(separatedBy: "\n").map { line in
            let line = line.trimmingCharacters(in: .whitespaces)
            return line.hasPrefix("private ") ? String(line.dropFirst("private ".count)) : line
        }.filter { !$0.isEmpty }
    }

    @Test("names in double backticks in the Raft articles are declared")
    func symbols() throws {
        let source = try Self.source()
        let kinds = ["struct", "enum", "class", "protocol", "func", "var", "case", "let"]
        for (name, text) in try Self.articles() {
            // Every second part is code: first the fenced blocks, which are skipped, then the symbols.
            let prose = text.components(separatedBy: "```").enumerated().filter { $0.offset % 2 == 0 }
            let parts = prose.map(\.element).joined().components(separatedBy: "``")
            for (_, symbol) in parts.enumerated().filter({ $0.offset % 2 == 1 }) {
                for word in symbol.prefix(while: { $0 != "(" }).split(separator: "/") where word != "ConclaveRaft" {
                    #expect(kinds.contains { source.contains("\($0) \(word)") }, "\(name): ``\(symbol)``")
                }
            }
        }
    }
}
