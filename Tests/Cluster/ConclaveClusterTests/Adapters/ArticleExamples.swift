import ConclaveTestSupport
import Foundation
import Testing

/// Expects each example of one of the cluster's articles in the test file at `path`, line by line.
func expectExamples(of name: String, in path: String) throws {
    func lines(_ text: String) -> [String] {
        text.split(separator: "\n").map { $0.trimmingCharacters(in: .whitespaces) }
            .map { $0.hasPrefix("private ") ? String($0.dropFirst("private ".count)) : $0 }
            .filter { !$0.isEmpty && !$0.hasPrefix("//") && !$0.hasPrefix("@testable import ") }
    }
    let file = URL(filePath: path)
    let article = repositoryRoot.appending(path: "Sources/Manual/Durable/\(name).md")
    let code = try String(contentsOf: file, encoding: .utf8)
    let source = lines(code.replacing(/exampleSeeds\((\d+)\)/) { $0.1 })
    let examples = try String(contentsOf: article, encoding: .utf8).components(separatedBy: "```swift\n")
        .dropFirst()
    #expect(examples.count > 3)
    for example in examples {
        var rest = source[...]
        for line in lines(example.components(separatedBy: "```")[0]) {
            let place = try #require(rest.firstIndex(of: line), "not compiled: \(line)")
            rest = rest[(place + 1)...]
        }
    }
}
