// Errors in the exact words of Redis 8, because clients compare them. An error that Redis lacks, and that a program
// must not miss, does not begin with ERR: phpredis returns false for those instead of throwing.

extension ReplyError {
    static let syntax = ReplyError(message: "syntax error")
    static let notAnInteger = ReplyError(message: "value is not an integer or out of range")
    static let notAFloat = ReplyError(message: "value is not a valid float")
    static let notFinite = ReplyError(message: "increment would produce NaN or Infinity")
    static let tooLongValue = ReplyError(message: "string exceeds maximum allowed size (proto-max-bulk-len)")
    static let outOfMemory = ReplyError(code: "OOM", message: "command not allowed when used memory > 'maxmemory'.")
    static let invalidDigest = ReplyError(message: "must be exactly 16 hexadecimal characters")
    static let tooMuchWork = ReplyError(
        message: "This command was skipped, because its transaction does too much work: split the transaction"
    )
    static let tooSlowPattern = ReplyError(message: "The pattern takes too long to match: use a shorter one")
    static let discardedReply = ReplyError(
        code: "DONE",
        message: "The command was applied, but the replies take more than \(ClientLimits.replyBytes >> 20) MB"
    )
    static let tooLongReply = ReplyError(
        message: "these values take more than \(ClientLimits.replyBytes >> 20) MB: read fewer keys at a time"
    )
    static let tooMuchInput = ReplyError(
        code: "OVERLOADED",
        message: "Clients are sending too many long commands, try again later"
    )
    static let wrongDatabase = ReplyError(
        code: "WRONGDB",
        message: "This connection has selected a database that does not exist: Conclave has only database 0"
    )
    static let wrongCursor = ReplyError(
        code: "WRONGCURSOR",
        message: "This cursor is from another server, or from before a restart: scan again from 0, on one connection"
    )
    static let stopping = ReplyError(code: "STOPPING", message: "The server stops: send the command to another one")
    static let overflow = ReplyError(message: "increment or decrement would overflow")
    static let noPassword = ReplyError(
        message: "AUTH <password> called without any password configured for the default user. "
            + "Are you sure your configuration is correct?"
    )
    static let wrongPassword = ReplyError(
        code: "WRONGPASS",
        message: "invalid username-password pair or user is disabled."
    )
    static let tooManySubscriptions = ReplyError(
        code: "OOM",
        message: "The subscriptions on this server take too much memory: unsubscribe, or use another server"
    )
    static let subscriberDropped = ReplyError(message: "This connection has missed messages: connect again")
    static let notAuthenticated = ReplyError(code: "NOAUTH", message: "Authentication required.")
    static let helloNotAuthenticated = ReplyError(
        code: "NOAUTH",
        message: "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
            + "<pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
    )

    /// How many bytes of a client's command an error quotes.
    private static let quoteSizeBytes = 128

    /// - Parameter name: in lower case, with the subcommand: `client|id`.
    static func wrongCount(_ name: String) -> ReplyError {
        ReplyError(message: "wrong number of arguments for '\(name)' command")
    }

    static func notForSubscribers(_ name: String) -> ReplyError {
        ReplyError(
            message:
                "Can't execute '\(name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed "
                + "in this context"
        )
    }

    static func invalidTime(_ command: CommandName) -> ReplyError {
        ReplyError(message: "invalid expire time in '\(command.word)' command")
    }

    static func unknownCommand(_ request: RESPRequest) -> ReplyError {
        if let error = MissingCommands.error(for: request[0]) { return error }
        var preview = ""
        var index = 1
        while index < request.count, preview.utf8.count < quoteSizeBytes {
            preview += "'\(request[index].prefix(quoteSizeBytes - preview.utf8.count).text)' "
            index += 1
        }
        let name = quote(request[0])
        if request.count == 1 { return ReplyError(message: "unknown command '\(name)'") }
        return ReplyError(message: "unknown command '\(name)', with args beginning with: \(preview)")
    }

    static func quote(_ word: Bytes) -> String { word.prefix(quoteSizeBytes).text }

    static func unknownSubcommand(_ word: Bytes, of command: String) -> ReplyError {
        ReplyError(message: "unknown subcommand '\(quote(word))'. Try \(command) HELP.")
    }
}
