extension Command.Table {
    package var reply: RESPReply {
        switch self {
        case .count:
            .integer(Int64(CommandName.allCases.count))
        case .list:
            .array(CommandName.allCases.map { .bulk(text: $0.word) })
        case .info(nil):
            .array(CommandName.tableEntries)
        case .info(let names?):
            .array(names.map { CommandName($0)?.tableEntry ?? .null })
        case .docs(nil):
            .map(CommandName.documentations)
        case .docs(let names?):
            .map(names.compactMap { CommandName($0)?.documentation })
        }
    }
}

/// The entries are built once and shared by all replies, because one command can ask for a million entries.
extension CommandName {
    fileprivate static let tableEntries = specifications.map(\.tableEntry)
    fileprivate static let documentations = specifications.map(\.documentation)

    fileprivate var tableEntry: RESPReply { Self.tableEntries[rawValue] }
    fileprivate var documentation: RESPReply.Pair { Self.documentations[rawValue] }
}

extension CommandSpecification {
    /// The ten fields of a command in COMMAND. Hints, key specifications and subcommands are empty.
    fileprivate var tableEntry: RESPReply {
        .array([
            .bulk(text: name.word),
            .integer(Int64(arity)),
            .set(flags.map { .simple($0) }),
            .integer(Int64(keys.first)),
            .integer(Int64(keys.last)),
            .integer(Int64(keys.step)),
            .set(categories.map { .simple($0) }),
            .array([]),
            .array([]),
            .array([]),
        ])
    }

    fileprivate var documentation: RESPReply.Pair {
        RESPReply.Pair(
            .bulk(text: name.word),
            .map([
                RESPReply.Pair(.bulk(text: "summary"), .bulk(text: summary)),
                RESPReply.Pair(.bulk(text: "since"), .bulk(text: since)),
                RESPReply.Pair(.bulk(text: "group"), .bulk(text: group)),
            ])
        )
    }

    private var flags: [String] {
        switch kind {
        case .write: ["write"]
        case .read: ["readonly"]
        case .admin: ["loading", "stale"]
        case .connection: ["noscript", "loading", "stale", "fast"]
        }
    }

    private var categories: [String] {
        let groupCategory = group == "generic" ? "@keyspace" : "@\(group)"
        return switch kind {
        case .write: ["@write", groupCategory]
        case .read: ["@read", groupCategory]
        case .admin: ["@slow"]
        case .connection: ["@fast", "@connection"]
        }
    }
}

extension Command.Help {
    package var reply: RESPReply {
        let lines =
            switch self {
            case .client: ["GETNAME", "ID", "INFO", "SETINFO <LIB-NAME|LIB-VER> <value>", "SETNAME <name>"]
            case .command: ["(no subcommand)", "COUNT", "DOCS [<name> ...]", "INFO [<name> ...]", "LIST"]
            case .session: ["END <session>", "KEEPALIVE <session>", "REGISTER"]
            case .node:
                [
                    "ADD <id> <host:port> [LEARNER]", "CHANGE <subcommand> [<subcommand> ...]", "DEMOTE <id>", "LIST",
                    "PROMOTE <id>", "REMOVE <id>",
                ]
            case .config: ["GET <pattern> [<pattern> ...]"]
            }
        let title = "\(rawValue) <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"
        return .array(([title] + lines + ["HELP"]).map { .simple($0) })
    }
}
