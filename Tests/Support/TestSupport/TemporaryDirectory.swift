package import Foundation

/// A directory for one test. Releasing this object removes the directory, so keep the object in a constant.
package final class TemporaryDirectory: Sendable {
    package let url = FileManager.default.temporaryDirectory.appending(path: "conclave-\(UUID())")

    /// Only chooses the path, for code that creates its own directory.
    package init() {}

    /// Returns a directory that exists and is empty.
    package static func created() throws -> TemporaryDirectory {
        let directory = TemporaryDirectory()
        try FileManager.default.createDirectory(at: directory.url, withIntermediateDirectories: true)
        return directory
    }

    deinit { try? FileManager.default.removeItem(at: url) }

    package var path: String { url.path }

    /// The path of an item in the directory.
    package subscript(name: String) -> String { "\(path)/\(name)" }
}
