import ConclaveLinearizability
package import ConclaveProgram
import Foundation

/// Checks a history file.
/// - Parameter write: receives the text for standard output.
/// - Throws: `CommandFailure`: `.dataError` if the file is invalid, `.ioError` if it cannot be read.
package func runCheck(_ options: CheckOptions, write: (String) -> Void) throws -> ExitCode {
    var judge = HistoryJudge()
    let judgement: Judgement
    do {
        try readLines(of: options.file) { try judge.read($0) }
        judgement = try judge.finish()
    } catch let error as HistoryFileError {
        throw CommandFailure(code: .dataError, message: "\(options.file), \(error). See 'conclave check --help'")
    }
    if judge.skippedLines > 0 { write("lines without an operation: \(judge.skippedLines)\n") }
    write("\(judgement.counts)\n\([judgement.finding].report)")
    if let file = options.timelineFile, let page = judgement.timeline { writeReports([(file, page.html)]) }
    return judgement.finding.verdict.exitCode
}

private func readLines(of file: String, _ body: (String) throws -> Void) throws {
    let descriptor = openFile(file, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw ioFailure("cannot open \(file)", errno) }
    defer { close(descriptor) }
    var buffer = LineBuffer(longestLineBytes: HistoryFile<RegisterModel>.maximumLineBytes)
    var chunk = [UInt8](repeating: 0, count: 64 << 10)
    while true {
        let count = read(descriptor, &chunk, chunk.count)
        guard count >= 0 else { throw ioFailure("cannot read \(file)", errno) }
        // The last line may lack a newline.
        let lines = buffer.append(count > 0 ? chunk[..<count] : [UInt8(ascii: "\n")])
        guard !buffer.hasDiscarded else {
            let limit = buffer.longestLineBytes
            throw CommandFailure(code: .dataError, message: "\(file) has a line of more than \(limit) bytes")
        }
        try lines.forEach(body)
        if count == 0 { return }
    }
}
