import Foundation

/// A file with one line for each event, which Scripts/lib/cluster_history.py reads. Each line survives `kill -9`.
struct Journal: Sendable {
    private let descriptor: Int32

    init(_ path: String) throws {
        descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND, 0o644)
        guard descriptor >= 0 else { throw Failure(description: "cannot open \(path): error \(errno)") }
    }

    /// Appends the time and the words.
    func note(_ words: String) {
        let line = Array("\(now()) \(words)\n".utf8)
        precondition(write(descriptor, line, line.count) == line.count, "the journal cannot be written")
    }
}
