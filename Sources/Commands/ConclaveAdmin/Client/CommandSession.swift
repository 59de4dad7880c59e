import ConclaveKeyValue
import ConclaveProgram
import ConclaveText

/// The commands of `conclave client` on one connection. Matches each command with its replies.
struct CommandSession: ~Copyable {
    private var connection: RESPClient
    private let show: (RESPReply) -> Bool
    /// Whether the server queues commands until EXEC.
    private(set) var isInTransaction = false
    /// Whether the next EXEC depends on a WATCH of this connection.
    private(set) var isWatching = false

    /// - Parameter show: prints a reply. Returns false if the output cannot be written.
    init(_ options: ClientOptions, show: @escaping (RESPReply) -> Bool) throws(CommandFailure) {
        connection = try RESPClient.open(options)
        self.show = show
    }

    /// Why a command must not be sent: its replies could not be told from those of later commands. Otherwise nil.
    func rejectionReason(to words: [[UInt8]], isInScript: Bool = false) -> String? {
        switch CommandName(words[0][...]) {
        case .subscribe, .psubscribe:
            guard isInScript || isInTransaction else { return nil }
            return "a subscription needs its own client: run 'conclave client SUBSCRIBE CHANNEL'"
        case .unsubscribe, .punsubscribe:
            return isInTransaction && words.count > 2 ? "inside MULTI, unsubscribe from one channel at a time" : nil
        case .client:
            let rest = words.dropFirst().map { $0[...].text.lowercased() }
            let mutes = rest == ["reply", "off"] || rest == ["reply", "skip"]
            return mutes ? "this client waits for each reply: leave out CLIENT REPLY" : nil
        default: return nil
        }
    }

    /// Sends a command and shows its replies. A subscription lasts until the connection or the output fails.
    mutating func run(_ words: [[UInt8]]) throws(CommandFailure) -> (code: ExitCode, isShown: Bool) {
        let name = CommandName(words[0][...])
        let subscribes = name == .subscribe || name == .psubscribe
        let unsubscribes = name == .unsubscribe || name == .punsubscribe
        try connection.send(words)
        var count = 0
        while true {
            let reply = try connection.nextReply(to: words) { _ in subscribes && count > 0 }
            count += 1
            let code = name == .exec ? reply.exitCodeOfTransaction : reply.exitCode
            followTransaction(after: name, hasSucceeded: code == .success)
            let isShown = show(reply)
            // The server confirms each channel.
            let hasMore = subscribes || (unsubscribes && count < words.count - 1)
            guard hasMore, isShown, code == .success else { return (code, isShown) }
        }
    }

    private mutating func followTransaction(after name: CommandName?, hasSucceeded: Bool) {
        switch name {
        case .multi where hasSucceeded: isInTransaction = true
        case .watch where hasSucceeded: isWatching = true
        case .unwatch where hasSucceeded && !isInTransaction: isWatching = false
        case .exec where isInTransaction, .discard where hasSucceeded, .reset where hasSucceeded:
            isInTransaction = false
            isWatching = false
        default: break
        }
    }

    /// Runs one command per line. The caller then closes the connection, which discards an open transaction.
    mutating func runScript(_ nextLine: () throws(CommandFailure) -> TextLine?) throws(CommandFailure) -> ExitCode {
        var code = ExitCode.success
        func record(_ new: ExitCode) { if code != .unknownOutcome, new != .success { code = new } }
        while let line = try nextLine() {
            let words = try? CommandWords.split(line.bytes)
            if words?.isEmpty == true { continue }
            let rejectionReason = words.flatMap { self.rejectionReason(to: $0, isInScript: true) }
            if let words, rejectionReason == nil {
                let outcome = try run(words)
                // Stop here: without output, the replies to further commands would be lost.
                guard outcome.isShown else { return .ioError }
                record(outcome.code)
                if outcome.code != .success, [.multi, .watch].contains(CommandName(words[0][...])) {
                    let fault = "line \(line.number) has failed. Its transaction is not applied"
                    throw CommandFailure(code: code, message: "\(fault), and no later line was sent")
                }
                continue
            }
            record(.errorReply)
            let fault = "line \(line.number): \(rejectionReason ?? "a quote does not close: \(line.text.excerpt)")"
            guard !isInTransaction, !Self.beginsTransaction(line) else {
                let outcome = "Its transaction is not applied, and no later line was sent"
                throw CommandFailure(code: code, message: "\(fault)\n\(outcome)")
            }
            // The open quote may have joined several lines, and one of them may begin a transaction.
            if words == nil, line.bytes.dropLast().contains(UInt8(ascii: "\r")) {
                throw CommandFailure(code: code, message: "\(fault)\nNo later line was sent")
            }
            StandardStreams.writeError("conclave: \(fault)\n")
        }
        guard isInTransaction else { return code }
        record(.errorReply)
        throw CommandFailure(code: code, message: "the last transaction is not applied: end it with EXEC")
    }

    /// For a line that cannot be split into words.
    private static func beginsTransaction(_ line: TextLine) -> Bool {
        ["multi", "watch"].contains(line.text.drop { !$0.isLetter }.prefix(while: \.isLetter).lowercased())
    }
}

extension RESPReply {
    fileprivate var exitCode: ExitCode {
        guard case .failure(let error) = self else { return .success }
        return error.leavesOutcomeUnknown ? .unknownOutcome : .errorReply
    }

    /// For the reply to EXEC, which is null if a watched key has changed.
    fileprivate var exitCodeOfTransaction: ExitCode {
        if self == .null || self == .nullArray { return .errorReply }
        return elements.map(\.exitCode).first { $0 != .success } ?? exitCode
    }
}
