extension Command {
    /// Commands that one server answers at once, without the cluster.
    package enum Local: Hashable, Sendable {
        case listClients(ClientFilter)
        case killClients(ClientFilter)
        /// The old form of CLIENT KILL, which replies differently.
        case killClient(address: String)
        case unblockClient(id: UInt64, withError: Bool)
        case setReplyMode(ReplyMode)
        /// The part of RESET that `ConnectionState` cannot do.
        case reset
        case getSettings(patterns: [Bytes])
        /// Alternating names and values.
        case setSettings([Bytes])
        case resetStatistics
        case slowCommands(count: Int)
        case countSlowCommands
        case resetSlowLog
        case channels(pattern: Bytes?)
        case countSubscribers(channels: [Bytes])
        case countPatterns
        case role
        case time
    }

    /// The argument of CLIENT REPLY.
    package enum ReplyMode: String, Sendable {
        case on, off, skip
    }

    static func parse(_ subcommand: Subcommand, of name: CommandName, _ request: RESPRequest) throws(ReplyError)
        -> Command
    {
        let rest = words(request, from: 2)
        switch subcommand {
        case .clientID: return .client(.id)
        case .clientInfo: return .client(.info)
        case .clientGetName: return .client(.getName)
        case .clientSetName: return .client(.setName(try plainWord(rest[0], "Client names")))
        case .clientSetInfo:
            guard let field = Client.LibraryField(rawValue: rest[0].keyword) else {
                throw ReplyError(message: "Unrecognized option '\(ReplyError.quote(rest[0]))'")
            }
            return .client(.setLibrary(field, try plainWord(rest[1], rest[0].text)))
        case .clientNoEvict: return .client(.setNoEvict(try isOn(rest[0])))
        case .clientNoTouch: return .client(.setNoTouch(try isOn(rest[0])))
        case .clientList: return .local(.listClients(try ClientFilter(list: request)))
        case .clientKill where rest.count == 1: return .local(.killClient(address: rest[0].text))
        case .clientKill: return .local(.killClients(try ClientFilter(kill: request)))
        case .clientReply:
            guard let mode = ReplyMode(rawValue: rest[0].keyword) else { throw .syntax }
            return .local(.setReplyMode(mode))
        case .clientGetRedir: return .constant(.integer(-1))
        case .clientUnblock: return try parseUnblock(request)
        case .commandCount: return .constant(CommandTable.count)
        case .commandDocs: return .constant(CommandTable.docs(rest))
        case .commandInfo: return .constant(CommandTable.info(rest))
        case .commandList: return .constant(try CommandTable.list(request))
        case .commandGetKeys: return .constant(try CommandTable.keys(request, withFlags: false))
        case .commandGetKeysAndFlags: return .constant(try CommandTable.keys(request, withFlags: true))
        case .configGet: return .local(.getSettings(patterns: rest))
        case .configSet where ServerSettings.selectsKeyEvents(rest): return .cluster(.setSettings(rest))
        case .configSet: return .local(.setSettings(rest))
        case .configResetStat: return .local(.resetStatistics)
        case .configRewrite: throw ReplyError(message: "The server is running without a config file")
        case .pubsubChannels: return .local(.channels(pattern: try optionalLastWord(2, request)))
        case .pubsubNumPat: return .local(.countPatterns)
        case .pubsubNumSub: return .local(.countSubscribers(channels: rest))
        case .slowlogGet: return .local(.slowCommands(count: try slowCount(request)))
        case .slowlogLen: return .local(.countSlowCommands)
        case .slowlogReset: return .local(.resetSlowLog)
        case .clientHelp, .commandHelp, .configHelp, .pubsubHelp, .slowlogHelp:
            return .constant(CommandTable.help(name))
        }
    }

    static func parseWait(_ request: RESPRequest) throws(ReplyError) -> Command {
        let replicaCount = try integer(request[1])
        guard let timeout = Decimal.parse(request[2]) else {
            throw ReplyError(message: "timeout is not an integer or out of range")
        }
        guard timeout >= 0 else { throw ReplyError(message: "timeout is negative") }
        guard timeout <= Int64.max / 2 else { throw ReplyError(message: "timeout is out of range") }
        // More than 30 years count as no limit, so that a timer's nanoseconds cannot overflow.
        let hasLimit = timeout > 0 && timeout < 1_000_000_000_000
        return .wait(Wait(replicaCount: replicaCount, timeout: hasLimit ? .milliseconds(timeout) : nil))
    }

    private static func parseUnblock(_ request: RESPRequest) throws(ReplyError) -> Command {
        let reason = try optionalLastWord(3, request)?.keyword ?? "timeout"
        guard reason == "timeout" || reason == "error" else {
            throw ReplyError(message: "CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
        }
        return .local(.unblockClient(id: UInt64(clamping: try integer(request[2])), withError: reason == "error"))
    }

    private static func slowCount(_ request: RESPRequest) throws(ReplyError) -> Int {
        guard let word = try optionalLastWord(2, request) else { return 10 }
        guard let count = Decimal.parse(word), count >= -1 else {
            throw ReplyError(message: "count should be greater than or equal to -1")
        }
        return count == -1 ? SlowLog.entryBound : Int(count)
    }

    private static func isOn(_ word: Bytes) throws(ReplyError) -> Bool {
        guard word.isWord("on") || word.isWord("off") else { throw .syntax }
        return word.isWord("on")
    }

    private static func optionalLastWord(_ index: Int, _ request: RESPRequest) throws(ReplyError) -> Bytes? {
        guard request.count <= index + 1 else {
            throw ReplyError(
                message: "unknown subcommand or wrong number of arguments for '\(request[1].text)'. "
                    + "Try \(request[0].text.uppercased()) HELP."
            )
        }
        return index < request.count ? request[index] : nil
    }
}
