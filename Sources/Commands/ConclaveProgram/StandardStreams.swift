import ConclaveText
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif
#if canImport(Glibc)
    import Glibc
#else
    import Darwin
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
        if bytes.withUnsafeBytes({ writeFully($0.baseAddress, count: $0.count, to: STDOUT_FILENO) }) { return true }
        noteOutputFault(errno)
        return false
    }

    /// Reports lost output on standard error, but only once.
    package static func noteOutputFault(_ number: Int32) {
        let isFirst = hasLostOutput.withLock { hasLost in
            defer { hasLost = true }
            return !hasLost
        }
        if isFirst { writeError("conclave: cannot write to standard output: \(errorText(number))\n") }
    }

    @discardableResult
    package static func writeError(_ text: String) -> Bool { write(text.printableLines, to: STDERR_FILENO) }

    /// Writes one line to standard error.
    package static func warn(_ text: String) { writeError("conclave: warning: \(text.printable)\n") }

    /// Clears the current line of standard error, which must be a terminal.
    static func eraseErrorLine() { _ = write("\r\u{1B}[K", to: STDERR_FILENO) }

    /// Writes a line to standard error with the time in UTC, in milliseconds.
    package static func log(_ text: String) {
        let time = Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(Date.now)
        writeError("\(time) \(text.printable)\n")
    }

    private static func write(_ text: String, to descriptor: Int32) -> Bool {
        var text = text
        return text.withUTF8 { writeFully($0.baseAddress, count: $0.count, to: descriptor) }
    }
}

/// Retries interrupted and short writes. Returns false on failure, with `errno` set.
package func writeFully(_ bytes: UnsafeRawPointer?, count: Int, to descriptor: Int32) -> Bool {
    writeAll(UnsafeRawBufferPointer(start: bytes, count: bytes == nil ? 0 : count), to: descriptor) == count
}

/// Retries interrupted and short writes. Returns the bytes written; if that falls short, `errno` is set.
package func writeAll(_ bytes: UnsafeRawBufferPointer, to descriptor: Int32) -> Int {
    var written = 0
    while let start = bytes.baseAddress, written < bytes.count {
        let result = write(descriptor, start + written, bytes.count - written)
        if result < 0 && errno == EINTR { continue }
        guard result > 0 else { break }
        written += result
    }
    return written
}

package func errorText(_ number: Int32) -> String { String(cString: strerror(number)) }
