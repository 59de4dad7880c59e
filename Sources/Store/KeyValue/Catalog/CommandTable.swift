/// The replies to COMMAND and its subcommands. The names come from the client and may not exist.
enum CommandTable {
    private static let commands = CommandID.all.filter { $0.subcommand == nil }
    /// The entries are built once and shared by all replies, because one command can ask for a million entries.
    private static let entries = Dictionary(uniqueKeysWithValues: CommandID.all.map { ($0, $0.tableEntry) })
    private static let documents = Dictionary(uniqueKeysWithValues: CommandID.all.map { ($0, $0.document) })

    static var count: RESPReply { .count(commands.count) }

    /// - Parameter names: empty for all commands.
    static func info(_ names: [Bytes]) -> RESPReply {
        .array(find(names).map { $0.flatMap { entries[$0] } ?? .null })
    }

    /// - Parameter names: empty for all commands.
    static func docs(_ names: [Bytes]) -> RESPReply {
        .map(find(names).compactMap { $0.flatMap { documents[$0] } })
    }

    private static func find(_ names: [Bytes]) -> [CommandID?] {
        names.isEmpty ? commands : names.map(CommandID.init(word:))
    }

    static func list(_ request: RESPRequest) throws(ReplyError) -> RESPReply {
        var found = CommandID.all
        if request.count > 2 {
            guard request.count == 5, request[2].isWord("filterby") else { throw .syntax }
            let value = request[4].lowercased
            switch request[3].keyword {
            case "module": found = []
            case "aclcat": found.removeAll { !$0.categories.contains(value.keyword) }
            case "pattern": found.removeAll { !Glob(pattern: value).matches(Bytes(text: $0.word)) }
            default: throw .syntax
            }
        }
        return .array(found.map { .bulk(text: $0.word) })
    }

    static func keys(_ request: RESPRequest, withFlags: Bool) throws(ReplyError) -> RESPReply {
        let inner = RESPRequest(Array(request.arguments.dropFirst(2)))
        guard let specification = try? CommandID(namedIn: inner).specification else {
            throw ReplyError(message: "Invalid command specified")
        }
        guard !specification.keys.isEmpty else { throw ReplyError(message: "The command has no key arguments") }
        guard specification.accepts(wordCount: inner.count) else {
            throw ReplyError(message: "Invalid number of arguments specified for command")
        }
        var replies: [RESPReply] = []
        for keys in specification.keys {
            let flags = keys.use(in: inner).reply
            for key in keys.keys(in: inner) { replies.append(withFlags ? .array([.bulk(key), flags]) : .bulk(key)) }
        }
        return .array(replies)
    }

    /// The reply to the HELP subcommand.
    static func help(_ name: CommandName) -> RESPReply {
        let lines: [String] =
            switch name {
            case .raftSession: ["END <session>", "KEEPALIVE <session>", "REGISTER", "HELP"]
            case .raftNode:
                [
                    "ADD <id> <host:port> [LEARNER]", "CHANGE <subcommand> [<subcommand> ...]", "DEMOTE <id>", "LIST",
                    "PROMOTE <id>", "REMOVE <id>", "HELP",
                ]
            default: CommandID(name: name).subcommands.flatMap(\.helpLines)
            }
        let title = "\(name.word.uppercased()) <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"
        return .array(([title] + lines).map(RESPReply.simple))
    }
}

extension CommandID {
    /// The ten fields of a command in COMMAND. The tips are empty, because they are for proxies of a sharded Redis.
    fileprivate var tableEntry: RESPReply {
        let keys = specification.keys
        let children = subcommands.map(\.tableEntry)
        return .array([
            .bulk(text: word),
            .count(specification.arity),
            .set(specification.flags.words.map(RESPReply.simple)),
            .count(keys.first?.first ?? 0),
            .count(keys.last?.last ?? 0),
            .count(keys.first?.step ?? 0),
            .set(categories.map { .simple("@\($0)") }),
            .set([]),
            .set(keys.map(\.reply)),
            children.isEmpty ? .set([]) : .array(children),
        ])
    }

    fileprivate var document: RESPReply.Pair {
        let arguments = CommandArgument.parse(documentation.syntax).map(\.reply)
        let children = subcommands.map(\.document)
        let fields = RESPReply.fields([
            "summary": .bulk(text: documentation.summary),
            "since": .bulk(text: documentation.since),
            "group": .bulk(text: name.group.rawValue),
            "arguments": arguments.isEmpty ? nil : .array(arguments),
            "subcommands": children.isEmpty ? nil : .map(children),
        ])
        return RESPReply.Pair(.bulk(text: word), fields)
    }

    fileprivate var helpLines: [String] {
        let keyword = word.dropFirst(name.word.count + 1).uppercased()
        let syntax = documentation.syntax
        return [syntax.isEmpty ? keyword : "\(keyword) \(syntax)", "    \(documentation.summary)."]
    }

    /// The ACL categories, in the order that Redis lists them.
    fileprivate var categories: [String] {
        let flags = specification.flags
        let isAdmin = flags.contains(.admin) || name == .role
        let usesData = !flags.isDisjoint(with: [.read, .write])
        let dangerous: [CommandName] = [.flushall, .flushdb, .info, .keys]
        var categories: [String] = []
        if usesData, [.generic, .server].contains(name.group) { categories.append("keyspace") }
        if usesData { categories.append(flags.contains(.read) ? "read" : "write") }
        if name.group == .string { categories.append("string") }
        if flags.contains(.pubsub) { categories.append("pubsub") }
        if isAdmin { categories.append("admin") }
        categories.append(flags.contains(.fast) ? "fast" : "slow")
        if flags.contains(.blocking) { categories.append("blocking") }
        if isAdmin || dangerous.contains(name) { categories.append("dangerous") }
        if name.group == .connection, !flags.isEmpty { categories.append("connection") }
        if name == .command || name == .wait { categories.append("connection") }
        if name.group == .transactions { categories.append("transaction") }
        return categories
    }
}
