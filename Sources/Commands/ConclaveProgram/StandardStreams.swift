package import ConclaveSystem
import ConclaveText
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Unbuffered standard output and standard error, so that a pipe's reader gets each line immediately.
///
/// Control characters in text are escaped, apart from line feeds and tabs. Bytes are written as they are.
package enum StandardStreams {
    /// Whether some output was lost, for example because the disk is full.
    private static let hasLostOutput = Mutex(false)

    package static var isOutputComplete: Bool { hasLostOutput.withLock { !$0 } }

    /// Returns false on failure. The reason is reported once on standard error.
    @discardableResult
    package static func writeOutput(_ text: String) -> Bool { writeOutput(Array(text.printableLines.utf8)) }

    @discardableResult
    package static func writeOutput(_ bytes: [UInt8]) -> Bool {
        do { try FileDescriptor.standardOutput.writeAll(bytes) } catch {
            recordOutputFault(error)
            return false
        }
        return true
    }

    /// Reports lost output on standard error, but only once.
    package static func recordOutputFault(_ error: Errno) {
        let isFirst = hasLostOutput.withLock { hasLost in
            defer { hasLost = true }
            return !hasLost
        }
        if isFirst { writeError("conclave: cannot write to standard output: \(error)\n") }
    }

    @discardableResult
    package static func writeError(_ text: String) -> Bool { writeError(raw: text.printableLines) }

    /// Writes one line to standard error.
    package static func warn(_ text: String) { writeError("conclave: warning: \(text.printable)\n") }

    /// Clears the current line of standard error, which must be a terminal.
    static func eraseErrorLine() { _ = writeError(raw: "\r\u{1B}[K") }

    /// Writes a line to standard error with the time in UTC, in milliseconds.
    package static func log(_ text: String) {
        let time = Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(Date.now)
        writeError("\(time) \(text.printable)\n")
    }

    private static func writeError(raw text: String) -> Bool {
        (try? FileDescriptor.standardError.writeAll(Array(text.utf8))) != nil
    }
}
