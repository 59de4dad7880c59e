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
    if !options.command.isEmpty {
        var connection = try RESPClient.open(options)
        let reply = try connection.ask(options.command.map { Array($0.utf8) })
        printer.show(reply)
        return reply.exitCode
    }
    if FileDescriptor.standardInput.isTerminal { return try runPrompt(options, printer) }
    return try runScript(options, printer)
}

/// Reads one command per line from standard input, until it ends or no server answers.
private func runScript(_ options: ClientOptions, _ printer: ReplyPrinter) throws(CommandFailure) -> ExitCode {
    var connection = try RESPClient.open(options)
    var input = StandardInputLines()
    var code = ExitCode.success
    while let line = try input.next() {
        guard let words = try? CommandWords.split(line.bytes) else {
            StandardStreams.writeError("conclave: line \(line.number): a quote does not close: \(line.text.excerpt)\n")
            code = .errorReply
            continue
        }
        if words.isEmpty { continue }
        let reply = try connection.ask(words)
        // Stop here: without output, the replies to further commands would be lost.
        guard printer.show(reply) else { return .ioError }
        if code != .unknownOutcome, reply.exitCode != .success { code = reply.exitCode }
    }
    return code
}

/// Shows a prompt. A lost connection is opened again for the next command.
private func runPrompt(_ options: ClientOptions, _ printer: ReplyPrinter) throws(CommandFailure) -> ExitCode {
    var input = StandardInputLines()
    var connection: RESPClient?
    do {
        connection = try RESPClient.open(options)
    } catch {
        StandardStreams.writeError("conclave: \(error.message)\n")
    }
    while true {
        let state = connection == nil ? "not connected" : "\(options.host):\(options.port)"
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
        do throws(CommandFailure) {
            var open: RESPClient
            if let kept = connection.take() { open = kept } else { open = try RESPClient.open(options) }
            printer.show(try open.ask(words))
            connection = consume open
        } catch {
            connection = nil
            StandardStreams.writeError("conclave: \(error.message)\n")
        }
    }
}

/// Writes replies to standard output, formatted for a terminal or as raw bytes for a pipe.
private struct ReplyPrinter {
    var isRaw: Bool

    /// - Returns: false if the output cannot be written.
    @discardableResult
    func show(_ reply: RESPReply) -> Bool {
        let bytes = (isRaw ? reply.rawBytes : Array(reply.terminalText.utf8)) + [UInt8(ascii: "\n")]
        return StandardStreams.writeOutput(bytes)
    }
}

extension RESPReply {
    /// Without control characters. Only a verbatim text, such as that of `INFO`, or a collection has several lines.
    var terminalText: String {
        switch self {
        case .simple, .failure: text.printable
        default: text.replacing("\r\n", with: "\n").printableLines
        }
    }

    fileprivate var exitCode: ExitCode {
        guard case .failure(let error) = self else { return .success }
        return error.leavesOutcomeUnknown ? .unknownOutcome : .errorReply
    }
}

extension ReplyError {
    /// Whether the command may or may not be applied. See `RaftError.reply`.
    package var leavesOutcomeUnknown: Bool { ["TIMEOUT", "UNKNOWN"].contains(code) }
}
