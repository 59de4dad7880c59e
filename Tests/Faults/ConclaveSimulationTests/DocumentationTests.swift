import ConclaveTestSupport
import Foundation
import Testing

enum Documentation {
    static let modules = ["ConclaveActorSimulation", "ConclaveLinearizability", "ConclaveSimulation"]

    /// The articles about simulations.
    private static func files() throws -> [URL] {
        try ["Testing", "Store"].flatMap {
            let folder = repositoryRoot.appending(path: "Sources/Manual/\($0)")
            return try FileManager.default.contentsOfDirectory(at: folder, includingPropertiesForKeys: nil)
        }
        .filter { $0.pathExtension == "md" }
    }

    static func names() throws -> [String] {
        try files().map { $0.deletingPathExtension().lastPathComponent }.sorted()
    }

    static func article(_ name: String) throws -> String {
        let file = try #require(try files().first { $0.lastPathComponent == "\(name).md" })
        return try String(contentsOf: file, encoding: .utf8)
    }

    static func moduleSource() throws -> String {
        try modules.map { try source("Sources/Faults/\($0)") }.joined(separator: "\n")
    }

    /// The Swift examples in the module's comments: blocks with four more spaces after an empty comment line.
    static func commentExamples() throws -> [[String]] {
        var examples: [[String]] = []
        var isInside = false
        var isBehindEmptyLine = false
        for line in try moduleSource().components(separatedBy: "\n") {
            let text = line.trimmingCharacters(in: .whitespaces)
            if text.hasPrefix("///     "), isInside || isBehindEmptyLine {
                if !isInside { examples.append([]) }
                isInside = true
                examples[examples.count - 1].append(text.dropFirst(3).trimmingCharacters(in: .whitespaces))
            } else {
                isInside = false
            }
            isBehindEmptyLine = text == "///"
        }
        return examples.filter { $0[0].hasPrefix("let ") || $0[0].hasPrefix("var ") }
    }

    static func source(_ folder: String) throws -> String {
        let folder = repositoryRoot.appending(path: folder).resolvingSymlinksInPath()
        let files = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
        return try (files?.allObjects as? [URL] ?? []).filter { $0.pathExtension == "swift" }
            .map { try String(contentsOf: $0, encoding: .utf8) }.joined(separator: "\n")
    }
}

@Suite struct DocumentationTests {
    @Test("each line of the articles' examples is compiled, in the same order")
    func examplesAreCompiled() throws {
        let folders = ["Tests/Faults/ConclaveSimulationTests", "Tests/Actors/ConclaveTests/Documentation"]
        let code = try folders.map(Documentation.source).joined(separator: "\n")
        let snippets = lines(code.replacing(/exampleSeeds\((\d+)\)/) { $0.1 })
        var count = 0
        for name in try Documentation.names() {
            for fenced in try Documentation.article(name).components(separatedBy: "```swift\n").dropFirst() {
                count += 1
                var compiled = snippets[...]
                for line in lines(try #require(fenced.components(separatedBy: "```").first)) {
                    guard let place = compiled.firstIndex(of: line) else {
                        Issue.record("\(name): not compiled: \(line)")
                        break
                    }
                    compiled = compiled[(place + 1)...]
                }
            }
        }
        #expect(count == 6)
    }

    @Test("each example in the module's comments is compiled")
    func commentExamplesAreCompiled() throws {
        let folders = ["Tests/Faults/ConclaveSimulationTests", "Tests/Cluster/ConclaveClusterTests"]
        let snippets = lines(try folders.map(Documentation.source).joined(separator: "\n"))
        let examples = try Documentation.commentExamples()
        for example in examples {
            // The lines of an example must be adjacent, so that it works without others.
            let places = snippets.indices.filter { snippets[$0...].starts(with: example) }
            #expect(!places.isEmpty, "not compiled: \(example.joined(separator: " / "))")
        }
        #expect(examples.count == 4)
    }

    private func lines(_ text: String) -> [String] {
        text.components(separatedBy: "\n").map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
            .map { $0.hasPrefix("private ") ? String($0.dropFirst("private ".count)) : $0 }
    }

    @Test("names in double backticks belong to the simulation's modules")
    func symbols() throws {
        let source = try Documentation.moduleSource()
        let kinds = ["struct", "enum", "class", "protocol", "func", "var", "case", "let"]
        for article in try Documentation.names() {
            let text = try Documentation.article(article)
            let prose = text.components(separatedBy: "```").enumerated().filter { $0.offset % 2 == 0 }
            for (place, symbol) in prose.map(\.element).joined().components(separatedBy: "``").enumerated()
            where place % 2 == 1 {
                for name in symbol.split(separator: "/").map({ $0.prefix { $0 != "(" } })
                where !Documentation.modules.contains(String(name)) {
                    #expect(kinds.contains { source.contains("\($0) \(name)") }, "\(article): ``\(symbol)``")
                }
            }
        }
    }
}
