import ConclaveKeyValue
package import ConclaveProgram
import ConclaveSystem
import ConclaveText

/// Sends the command in the arguments, or those from standard input, and prints the replies.
/// - Returns: `.errorReply` if a reply was an error, `.unknownOutcome` if a command may have been applied nevertheless.
///   At the prompt, always `.success`.
/// - Throws: `CommandFailure` with `.unavailable` if no server answers, or `.unknownOutcome`.
package func runClient(_ options: ClientOptions) async throws -> ExitCode {
    let printer = ReplyPrinter(isRaw: !FileDescriptor.standardOutput.isTerminal)
    if options.command.isEmpty, FileDescriptor.standardInput.isTerminal { return try runPrompt(options, printer) }
    var session = try CommandSession(options, show: printer.show)
    if options.command.isEmpty {
        var input = StandardInputLines()
        return try session.runScript { () throws(CommandFailure) in try input.next() }
    }
    let words = options.command.map(\.exactBytes)
    if let rejectionReason = session.rejectionReason(to: words) {
        throw CommandFailure(code: .errorReply, message: rejectionReason)
    }
    return try session.run(words).code
}

private func runPrompt(_ options: ClientOptions, _ printer: ReplyPrinter) throws(CommandFailure) -> ExitCode {
    var input = StandardInputLines()
    var session = PromptSession(options, show: printer.show)
    while true {
        let state = session.isConnected ? "\(options.host):\(options.port)" : "not connected"
        guard StandardStreams.writeOutput("\(state)> ") else { return .ioError }
        guard let line = try input.next() else {
            StandardStreams.writeOutput("\n")
            return .success
        }
        guard let words = try? CommandWords.split(line.bytes) else {
            StandardStreams.writeOutput("a quote does not close\n")
            continue
        }
        guard let first = words.first else { continue }
        if ["quit", "exit"].contains(String(decoding: first, as: UTF8.self).lowercased()) { return .success }
        try session.run(words)
    }
}

/// Writes replies to standard output, formatted for a terminal or as raw bytes for a pipe.
private struct ReplyPrinter {
    var isRaw: Bool

    /// - Returns: false if the output cannot be written.
    func show(_ reply: RESPReply) -> Bool {
        let bytes = (isRaw ? reply.rawBytes : Array(reply.terminalText.utf8)) + [UInt8(ascii: "\n")]
        return StandardStreams.writeOutput(bytes)
    }
}

extension RESPReply {
    /// The reply's text without control characters. Only a verbatim text, such as that of `INFO`, or a collection has
    /// several lines.
    var terminalText: String {
        switch self {
        case .simple, .failure: text.printable
        default: text.replacing("\r\n", with: "\n").printableLines
        }
    }
}

extension ReplyError {
    /// Whether the command may or may not be applied. See `RaftError.reply`.
    package var leavesOutcomeUnknown: Bool { ["TIMEOUT", "UNKNOWN"].contains(code) }
}
