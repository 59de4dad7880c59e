import ConclaveTestSupport
import Foundation
import Testing

/// The lines of a file in `Tests/Releases`. If the file is missing, `record` gives its lines, and the test fails.
func storedLines(of name: String, record: () throws -> [String]) throws -> [String] {
    let file = repositoryRoot.appending(path: "Tests/Releases/" + name)
    if !FileManager.default.fileExists(atPath: file.path) {
        try (record().joined(separator: "\n") + "\n").write(to: file, atomically: true, encoding: .utf8)
        Issue.record("the file was missing, and has been recorded")
    }
    return try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map(String.init)
}

/// Unpacks an archive of Tests/Releases, such as `0.3.0/jobs-backup`.
func unpackRecording(_ name: String, into folder: String) throws {
    let tar = Process()
    tar.executableURL = URL(filePath: "/usr/bin/env")
    tar.arguments = ["tar", "-xf", repositoryRoot.appending(path: "Tests/Releases/\(name).tar.xz").path, "-C", folder]
    try tar.run()
    tar.waitUntilExit()
    try #require(tar.terminationStatus == 0)
}
