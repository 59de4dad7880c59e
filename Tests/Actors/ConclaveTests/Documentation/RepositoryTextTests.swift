import ConclaveTestSupport
import Foundation
import Testing

/// Checks the links of all pages of the manual, and of the texts around it.
@Suite struct RepositoryTextTests {
    /// The paths of the articles in all catalogues, from the root.
    private static func articles() throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: repositoryRoot.appending(path: "Sources").path)
            .filter { $0.contains(".docc/") && $0.hasSuffix(".md") }
            .map { "Sources/\($0)" }
    }

    /// The paths of the pages outside the catalogues, from the root.
    private static func plainPages() throws -> [String] {
        let inSources = try FileManager.default.subpathsOfDirectory(
            atPath: repositoryRoot.appending(path: "Sources").path
        )
        let pages = inSources.filter { !$0.contains(".docc/") && $0.hasSuffix(".md") }.map { "Sources/\($0)" }
        return pages + ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "Demos/README.md"]
    }

    private static func text(_ file: URL) throws -> String { try String(contentsOf: file, encoding: .utf8) }

    /// The files that a page links to, each with an optional `#heading`. Leaves out code blocks and web addresses.
    private static func targets(in text: String) -> [String] {
        let prose = text.components(separatedBy: "```").enumerated().filter { $0.offset % 2 == 0 }
            .map(\.element).joined()
        let files = prose.components(separatedBy: "](").dropFirst().map { String($0.prefix { $0 != ")" }) }
        let articles = prose.components(separatedBy: "<doc:").dropFirst().map { $0.prefix { $0 != ">" && $0 != "#" } }
        return files.filter { !$0.contains("://") } + articles.map { "\($0).md" }
    }

    private static func anchors(in text: String) -> [String] {
        text.split(separator: "\n").filter { $0.hasPrefix("#") }.map { heading in
            let words = heading.lowercased().filter { $0.isLetter || $0.isNumber || $0 == " " || $0 == "-" }
            return words.split(separator: " ").joined(separator: "-")
        }
    }

    @Test("each link in the manual leads to a file, and to a heading if it names one")
    func links() throws {
        var count = 0
        for path in try Self.articles() + Self.plainPages() {
            let page = repositoryRoot.appending(path: path)
            let folder = page.deletingLastPathComponent()
            for target in Self.targets(in: try Self.text(page)) {
                count += 1
                let parts = target.components(separatedBy: "#")
                // A catalogue names its images without their folder.
                let places =
                    parts[0].isEmpty ? [page] : ["", "Resources/"].map { folder.appending(path: $0 + parts[0]) }
                let file = places.map(\.standardizedFileURL).first { FileManager.default.fileExists(atPath: $0.path) }
                guard let file else {
                    Issue.record("\(path) links to \(target)")
                    continue
                }
                if parts.count > 1, !Self.anchors(in: try Self.text(file)).contains(parts[1]) {
                    Issue.record("\(path) links to a missing heading: \(target)")
                }
            }
        }
        #expect(count > 150)
    }

    @Test("the README links to every page of the manual")
    func allPages() throws {
        let linked = Self.targets(in: try Self.text(repositoryRoot.appending(path: "README.md")))
        let articles = try Self.articles()
        #expect(articles.count > 30)
        #expect(articles.filter { !linked.contains($0) } == [])
    }
}
