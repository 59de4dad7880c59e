import Foundation

/// Writes files that explain a result. Reports write failures on standard error.
package func writeReports(_ files: [(file: String, text: String)]) {
    for (file, text) in files {
        do { try Data(text.utf8).write(to: URL(fileURLWithPath: file)) } catch {
            StandardStreams.writeError("conclave: cannot write \(file): \(error.localizedDescription)\n")
        }
    }
}
