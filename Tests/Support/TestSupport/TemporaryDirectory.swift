package import Foundation

/// A directory for one test. Releasing this object removes the directory, so keep the object in a constant.
package final class TemporaryDirectory: Sendable {
    package let url: URL

    /// Only chooses the path, for code that creates its own directory.
    package init(in parent: URL = FileManager.default.temporaryDirectory) {
        url = parent.appending(path: "conclave-\(UUID())")
    }

    /// Returns a directory that exists and is empty.
    package static func created(in parent: URL = FileManager.default.temporaryDirectory) throws -> TemporaryDirectory {
        let directory = TemporaryDirectory(in: parent)
        try FileManager.default.createDirectory(at: directory.url, withIntermediateDirectories: true)
        return directory
    }

    /// Like `created`, but on Linux no sync waits for a disk.
    package static func inMemory() throws -> TemporaryDirectory {
        try FileManager.default.isWritableFile(atPath: "/dev/shm") ? created(in: URL(filePath: "/dev/shm")) : created()
    }

    deinit { try? FileManager.default.removeItem(at: url) }

    package var path: String { url.path }

    /// The path of an item in the directory.
    package subscript(name: String) -> String { "\(path)/\(name)" }
}
