import ClockTestSupport
import Conclave
import ConclaveTestSupport
import Foundation
import Testing

/// Checks the articles against the code: examples and symbols.
@Suite struct DocumentationTests {
    private static let catalogue = repositoryRoot.appending(path: "Sources/Manual/Actors")

    private static func text(_ file: URL) throws -> String { try String(contentsOf: file, encoding: .utf8) }

    private static func articles() throws -> [(name: String, text: String)] {
        try FileManager.default.contentsOfDirectory(at: catalogue, includingPropertiesForKeys: nil)
            .filter { $0.pathExtension == "md" }
            .map { ($0.deletingPathExtension().lastPathComponent, try text($0)) }
    }

    private static func swiftFiles(_ folder: String) throws -> [String] {
        let folder = repositoryRoot.appending(path: folder).resolvingSymlinksInPath()
        let files = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
        return try (files?.allObjects as? [URL] ?? []).filter { $0.pathExtension == "swift" }.map(text)
    }

    @Test("each example in the articles is compiled, line by line and in order")
    func examplesAreCompiled() throws {
        let snippets = try [
            "Actors/ConclaveTests/Documentation/DocumentationSnippets",
            "Actors/ConclaveTests/Documentation/HostingSnippets",
            "Actors/ConclaveTests/Documentation/BridgeSnippets", "Faults/ConclaveSimulationTests/DocumentationSnippets",
        ].map { try Self.text(repositoryRoot.appending(path: "Tests/\($0).swift")).meaningfulLines }
        var count = 0
        for article in try Self.articles() {
            for fenced in article.text.components(separatedBy: "```swift\n").dropFirst() {
                let example = try #require(fenced.components(separatedBy: "```").first)
                let missing = snippets.compactMap { firstMissingLine(of: example, in: $0) }
                if missing.count == snippets.count {
                    Issue.record("\(article.name): not compiled: \(missing.joined(separator: " or "))")
                }
                count += 1
            }
        }
        #expect(count > 30)
    }

    /// Nil if all lines of `example` are in `source`, in the same order.
    private func firstMissingLine(of example: String, in source: [String]) -> String? {
        var compiled = source[...]
        for line in example.meaningfulLines {
            guard let place = compiled.firstIndex(of: line) else { return line }
            compiled = compiled[(place + 1)...]
        }
        return nil
    }

    @Test("the examples in the articles run")
    func examplesRun() async throws { try await withPauselessClock(runExamples) }

    private func runExamples() async throws {
        try await GettingStarted.bank()
        try await GettingStarted.branch()
        try await GettingStarted.heartbeat()
        try await DeliveryAndOrder.run()
        try await SupervisionArticle.run()
        try await AgentsArticle.run()
        try await BlockingArticle.run()
        try await NamesGroupsPools.run()
        try await ObservabilityArticle.run()
        try await FromSwiftActors.run()
        try await HookExamples.run()
        try await MessageExamples.run()
        try await HostingArticle.run()
        try await ServiceExamples.run()
        try await BridgeExamples.run()
        #if os(Linux)
            await #expect(processExitsWith: .success) { try await withPauselessClock(SurvivingTraps.run) }
        #endif
    }

    @Test("each name in double backticks exists in the library")
    func symbols() throws {
        let source = try Self.swiftFiles("Sources/Actors/Conclave").joined(separator: "\n")
        let kinds: Set<Substring> = ["struct", "enum", "class", "protocol", "func", "var", "case", "let", "typealias"]
        let words = source.split { $0 == " " || $0 == "\n" }
        let declared = Set(
            zip(words, words.dropFirst()).filter { kinds.contains($0.0) }
                .map { $0.1.prefix { $0.isLetter || $0.isNumber || $0 == "_" } }
        )
        var count = 0
        for article in try Self.articles() {
            // Every second part is code: first the fenced blocks, which are removed, then the symbols.
            let prose = article.text.components(separatedBy: "```").enumerated().filter { $0.offset % 2 == 0 }
            let parts = prose.map(\.element).joined().components(separatedBy: "``")
            for (_, symbol) in parts.enumerated().filter({ $0.offset % 2 == 1 }) {
                for name in symbol.prefix(while: { $0 != "(" }).components(separatedBy: "/") where name != "Conclave" {
                    if !declared.contains(name[...]) { Issue.record("\(article.name): ``\(symbol)``") }
                    count += 1
                }
            }
        }
        #expect(count > 100)
    }
}

extension String {
    /// The lines that are not empty, without indentation.
    fileprivate var meaningfulLines: [String] {
        components(separatedBy: "\n").map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
    }
}
