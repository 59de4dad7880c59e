import ConclaveTestSupport
import Foundation
import Testing

/// Checks that readers can find each page of the manual. `Scripts/rules/links` checks where links lead.
@Suite struct RepositoryTextTests {
    /// The paths of the articles in all catalogues, from the root.
    private static func articles() throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: repositoryRoot.appending(path: "Sources").path)
            .filter { ($0.contains(".docc/") || $0.hasPrefix("Manual/")) && $0.hasSuffix(".md") }
            .map { "Sources/\($0)" }
    }

    private static func text(_ file: URL) throws -> String { try String(contentsOf: file, encoding: .utf8) }

    /// The files that a page links to, each with an optional `#heading`. Leaves out code blocks and web addresses.
    private static func targets(in text: String) -> [String] {
        let prose = text.components(separatedBy: "```").enumerated().filter { $0.offset % 2 == 0 }
            .map(\.element).joined()
        let files = prose.components(separatedBy: "](").dropFirst().map { String($0.prefix { $0 != ")" }) }
        return files.filter { !$0.contains("://") }
    }

    @Test("the README links to every page of the manual")
    func allPages() throws {
        let linked = Self.targets(in: try Self.text(repositoryRoot.appending(path: "README.md")))
        let articles = try Self.articles()
        #expect(articles.count > 30)
        #expect(articles.filter { !linked.contains($0) } == [])
    }
}
