import ConclaveTestSupport
import Foundation

enum Documentation {
    /// The text of one of the manual's pages about testing.
    static func article(_ name: String) throws -> String {
        try String(contentsOf: repositoryRoot.appending(path: "Sources/Manual/Testing/\(name).md"), encoding: .utf8)
    }
}
