import ConclaveLinearizability
package import ConclaveProgram
import ConclaveText

/// Checks a history file.
/// - Parameter write: receives the text for standard output.
/// - Returns: the code of the verdict, or `.ioError` if the timeline cannot be written.
/// - Throws: `CommandFailure`: `.dataError` if the file is invalid, `.ioError` if it cannot be read.
package func runCheck(_ options: CheckOptions, write: (String) -> Void) throws -> ExitCode {
    let input = InputFile(options.file)
    if let file = options.timelineFile, input.isReplaced(by: file) {
        throw CommandFailure(code: .usage, message: "the timeline would replace \(input.name). Pass another --timeline")
    }
    let display = CheckDisplay()
    var judge = HistoryJudge(progress: display.show)
    let judgement: Judgement
    do {
        defer { display.clear() }
        try input.readLines(.history) { (line) throws(TextError) in try judge.read(line) }
        do { judgement = try judge.finish() } catch { throw input.failure(error) }
    } catch let failure as CommandFailure where failure.code == .dataError {
        throw CommandFailure(code: .dataError, message: "\(failure.message). See 'conclave check --help'")
    }
    for remark in judge.remarks { StandardStreams.warn("\(input.name), \(remark)") }
    if judge.skippedLines > 0 { write("lines without an operation: \(judge.skippedLines)\n") }
    write("\(judgement.counts)\n\([judgement.finding].report)")
    if let file = options.timelineFile {
        guard let page = judgement.timeline else {
            StandardStreams.warn("\(file) is not written, because no key has a result to draw")
            return judgement.finding.verdict.exitCode
        }
        guard writeReports([(file, page.html)]) else { return .ioError }
    }
    return judgement.finding.verdict.exitCode
}
