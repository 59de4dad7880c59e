import ConclaveAdmin
import ConclaveInspector
import ConclaveProgram

/// A report that is worth printing, although its server has no majority.
struct ReportWithoutMajority: Error {
    let output: String
}

extension StatusReport {
    /// Returns `output`, unless the server has no majority.
    func checked(_ output: String) throws(ReportWithoutMajority) -> String {
        guard cluster?.hasMajority != false else { throw ReportWithoutMajority(output: output) }
        return output
    }
}

/// Prints the output of `conclave inspect`. Neither the output nor a failure has invisible characters.
func printInspection(_ options: InspectOptions) async throws {
    var hints = ""
    do {
        StandardStreams.writeOutput(try await runInspect(options, hints: &hints).visibleLines)
        if !hints.isEmpty { StandardStreams.writeError(hints.visibleLines) }
    } catch let report as ReportWithoutMajority {
        StandardStreams.writeOutput(report.output.visibleLines)
        throw CommandFailure(code: .unavailable, message: "this server has no majority. Start the other servers")
    } catch let failure as CommandFailure {
        throw CommandFailure(code: failure.code, message: failure.message.visibleLines)
    }
}
