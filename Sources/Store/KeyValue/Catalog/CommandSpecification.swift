/// A command's arity, which is checked, and the flags and keys that COMMAND reports.
package struct CommandSpecification: Sendable {
    /// The number of words, including the name. A negative number is a minimum: -2 means at least 2.
    package let arity: Int
    let flags: Flags
    private let firstKeys: KeySpecification?
    private let secondKeys: KeySpecification?

    struct Flags: OptionSet, Sendable {
        let rawValue: UInt16

        static let write = Flags(rawValue: 1 << 0)
        static let read = Flags(rawValue: 1 << 1)
        /// May use more memory.
        static let grows = Flags(rawValue: 1 << 2)
        static let admin = Flags(rawValue: 1 << 3)
        static let pubsub = Flags(rawValue: 1 << 4)
        static let noScript = Flags(rawValue: 1 << 5)
        /// Does not depend on the data.
        static let noData = Flags(rawValue: 1 << 6)
        static let fast = Flags(rawValue: 1 << 7)
        /// Allowed before the client has authenticated.
        static let noAuth = Flags(rawValue: 1 << 8)
        static let allowBusy = Flags(rawValue: 1 << 9)
        static let blocking = Flags(rawValue: 1 << 10)

        private static let names: [(flag: Flags, name: String)] = [
            (.write, "write"), (.read, "readonly"), (.grows, "denyoom"), (.admin, "admin"), (.pubsub, "pubsub"),
            (.noScript, "noscript"), (.noData, "loading"), (.noData, "stale"), (.fast, "fast"), (.noAuth, "no_auth"),
            (.allowBusy, "allow_busy"), (.blocking, "blocking"),
        ]

        /// The names that Redis uses, in its order.
        var words: [String] { Self.names.filter { contains($0.flag) }.map(\.name) }
    }

    fileprivate init(_ arity: Int, _ flags: Flags, _ first: KeySpecification? = nil, _ second: KeySpecification? = nil)
    {
        self.arity = arity
        self.flags = flags
        firstKeys = first
        secondKeys = second
    }

    package var isWrite: Bool { flags.contains(.write) }

    var keys: [KeySpecification] { [firstKeys, secondKeys].compactMap { $0 } }

    package func accepts(wordCount: Int) -> Bool {
        arity >= 0 ? wordCount == arity : wordCount >= -arity
    }
}

private typealias Row = CommandSpecification

extension CommandName {
    package var specification: CommandSpecification { Self.specifications[rawValue] }

    private static let specifications = allCases.map(\.row)

    private var row: Row {
        switch self {
        case .append: Row(3, [.write, .grows, .fast], .one(.extend))
        case .auth: Row(-2, [.noScript, .noData, .fast, .noAuth, .allowBusy])
        case .client, .config, .pubsub, .slowlog: Row(-2, [])
        case .command, .info: Row(-1, .noData)
        case .copy: Row(-3, [.write, .grows], .one(.read), .second(.overwrite))
        case .dbsize: Row(1, [.read, .fast])
        case .decr, .incr: Row(2, [.write, .grows, .fast], .one(.readAndUpdate))
        case .decrby, .getset, .incrby, .incrbyfloat: Row(3, [.write, .grows, .fast], .one(.readAndUpdate))
        case .del: Row(-2, .write, .all(.delete))
        case .delex: Row(-2, [.write, .fast], .one(.deleteWithOptions))
        case .discard, .multi, .unwatch: Row(1, [.noScript, .noData, .fast, .allowBusy])
        case .echo, .select: Row(2, [.noData, .fast])
        case .exec: Row(1, [.noScript, .noData])
        case .exists, .touch: Row(-2, [.read, .fast], .all(.inspect))
        case .expire, .expireat, .pexpire, .pexpireat: Row(-3, [.write, .fast], .one(.update))
        case .digest, .expiretime, .get, .pexpiretime, .pttl, .ttl: Row(2, [.read, .fast], .one(.read))
        case .flushall, .flushdb: Row(-1, .write)
        case .getdel: Row(2, [.write, .fast], .one(.readAndDelete))
        case .getex: Row(-2, [.write, .fast], .one(.readAndUpdate))
        case .getrange, .substr: Row(4, .read, .one(.read))
        case .hello, .quit: Row(-1, [.noScript, .noData, .fast, .noAuth, .allowBusy])
        case .keys: Row(2, .read)
        case .mget: Row(-2, [.read, .fast], .all(.read))
        case .mset: Row(-3, [.write, .grows], .pairs(.overwrite))
        case .msetnx: Row(-3, [.write, .grows], .pairs(.create))
        case .persist: Row(2, [.write, .fast], .one(.update))
        case .ping: Row(-1, .fast)
        case .psetex, .setex: Row(4, [.write, .grows], .one(.overwrite))
        case .psubscribe, .subscribe: Row(-2, [.grows, .pubsub, .noScript, .noData])
        case .publish: Row(3, [.pubsub, .noData, .fast])
        case .punsubscribe, .unsubscribe: Row(-1, [.pubsub, .noScript, .noData])
        case .randomkey: Row(1, .read)
        case .rename: Row(3, .write, .one(.readAndDelete), .second(.overwrite))
        case .renamenx: Row(3, [.write, .fast], .one(.readAndDelete), .second(.create))
        case .reset: Row(1, [.noScript, .noData, .fast, .noAuth, .allowBusy])
        case .role: Row(1, [.noScript, .noData, .fast])
        case .scan: Row(-2, .read)
        case .set: Row(-3, [.write, .grows], .one(.setWithOptions))
        case .setnx: Row(3, [.write, .grows, .fast], .one(.create))
        case .setrange: Row(4, [.write, .grows], .one(.update))
        case .strlen, .type: Row(2, [.read, .fast], .one(.inspect))
        case .time: Row(1, [.noData, .fast])
        case .unlink: Row(-2, [.write, .fast], .all(.delete))
        case .wait: Row(3, .blocking)
        case .watch: Row(-2, [.noScript, .noData, .fast, .allowBusy], .all(.inspect))
        case .raftHash, .raftHealth, .raftInfo: Row(1, .noData)
        case .raftNode, .raftSnapshot, .raftTransferLeader: Row(-1, [.admin, .noData])
        case .raftOnce: Row(-5, .write)
        case .raftRepairTime: Row(1, [.admin, .write])
        case .raftSession: Row(-2, .write)
        }
    }
}

extension Subcommand {
    var specification: CommandSpecification {
        switch self {
        case .clientGetName, .clientGetRedir, .clientID, .clientInfo: Row(2, [.noScript, .noData])
        case .clientKill, .clientUnblock, .configGet: Row(-3, [.admin, .noScript, .noData])
        case .clientList: Row(-2, [.admin, .noScript, .noData])
        case .clientNoEvict: Row(3, [.admin, .noScript, .noData])
        case .clientNoTouch, .clientReply, .clientSetName: Row(3, [.noScript, .noData])
        case .clientSetInfo: Row(4, [.noScript, .noData])
        case .clientHelp, .commandCount, .commandHelp, .configHelp, .pubsubHelp, .slowlogHelp: Row(2, .noData)
        case .commandDocs, .commandInfo, .commandList: Row(-2, .noData)
        case .commandGetKeys, .commandGetKeysAndFlags: Row(-3, .noData)
        case .configResetStat, .configRewrite: Row(2, [.admin, .noScript, .noData])
        case .configSet: Row(-4, [.admin, .noScript, .noData])
        case .pubsubChannels, .pubsubNumSub: Row(-2, [.pubsub, .noData])
        case .pubsubNumPat: Row(2, [.pubsub, .noData])
        case .slowlogGet: Row(-2, [.admin, .noData])
        case .slowlogLen, .slowlogReset: Row(2, [.admin, .noData])
        }
    }
}
