/// The subcommands of Redis commands. The raw value is the name as Redis prints it.
enum Subcommand: String, CaseIterable, Sendable {
    case clientGetName = "client|getname"
    case clientGetRedir = "client|getredir"
    case clientID = "client|id"
    case clientInfo = "client|info"
    case clientKill = "client|kill"
    case clientList = "client|list"
    case clientNoEvict = "client|no-evict"
    case clientNoTouch = "client|no-touch"
    case clientReply = "client|reply"
    case clientSetInfo = "client|setinfo"
    case clientSetName = "client|setname"
    case clientUnblock = "client|unblock"
    case clientHelp = "client|help"
    case commandCount = "command|count"
    case commandDocs = "command|docs"
    case commandGetKeys = "command|getkeys"
    case commandGetKeysAndFlags = "command|getkeysandflags"
    case commandInfo = "command|info"
    case commandList = "command|list"
    case commandHelp = "command|help"
    case configGet = "config|get"
    case configResetStat = "config|resetstat"
    case configRewrite = "config|rewrite"
    case configSet = "config|set"
    case configHelp = "config|help"
    case pubsubChannels = "pubsub|channels"
    case pubsubNumPat = "pubsub|numpat"
    case pubsubNumSub = "pubsub|numsub"
    case pubsubHelp = "pubsub|help"
    case slowlogGet = "slowlog|get"
    case slowlogLen = "slowlog|len"
    case slowlogReset = "slowlog|reset"
    case slowlogHelp = "slowlog|help"
}

/// A command, with its subcommand if it has one.
struct CommandID: Hashable, Sendable {
    let name: CommandName
    var subcommand: Subcommand?

    /// Each command, followed by its subcommands.
    static let all = CommandName.allCases.map { CommandID(name: $0) }.flatMap { [$0] + $0.subcommands }
    private static let byWord = Dictionary(uniqueKeysWithValues: all.map { ($0.word, $0) })
    private static let containers = CommandName.allCases.map { !CommandID(name: $0).subcommands.isEmpty }
    /// No command has a longer `word`.
    private static let wordSizeBytes = 32

    /// In lower case: `get`, `client|id`.
    var word: String { subcommand?.rawValue ?? name.word }

    var subcommands: [CommandID] {
        let prefix = word + "|"
        return Subcommand.allCases.filter { $0.rawValue.hasPrefix(prefix) }.map {
            CommandID(name: name, subcommand: $0)
        }
    }

    var specification: CommandSpecification { subcommand?.specification ?? name.specification }

    var usesKeys: Bool {
        switch name {
        case .watch: true
        case .raftSession, .raftRepairTime: false
        default: !specification.flags.isDisjoint(with: [.read, .write])
        }
    }

    var documentation: CommandDocumentation { subcommand?.documentation ?? name.documentation }
}

extension CommandID {
    /// Finds a command by its `word`, ignoring case.
    init?(word: Bytes) {
        guard word.count <= Self.wordSizeBytes, let found = Self.byWord[word.lowercased.text] else { return nil }
        self = found
    }

    /// - Throws: if the command or its subcommand does not exist.
    init(namedIn request: RESPRequest) throws(ReplyError) {
        guard let name = CommandName(request[0]) else { throw .unknownCommand(request) }
        self.init(name: name)
        guard Self.containers[name.rawValue], request.count > 1 else { return }
        guard let found = CommandID(word: request[0] + "|".utf8 + request[1].prefix(Self.wordSizeBytes)) else {
            throw .unknownSubcommand(request[1], of: name.word.uppercased())
        }
        self = found
    }

    /// - Throws: if the command does not exist or has the wrong number of arguments.
    init(_ request: RESPRequest) throws(ReplyError) {
        try self.init(namedIn: request)
        guard specification.accepts(wordCount: request.count) else { throw .wrongCount(word) }
    }
}
