package import ConclaveRaft

/// A command with its arguments checked and typed.
package enum Command: Hashable, Sendable {
    case write(KeyValueWrite)
    case read(KeyValueRead)
    case once(SessionCommand, KeyValueWrite)
    case transaction(TransactionControl)
    case session(Session)
    case cluster(Cluster)
    case ping(Bytes?)
    case echo(Bytes)
    case hello(Hello)
    case authenticate(Credentials)
    case quit
    case reset
    case client(Client)
    case local(Local)
    case wait(Wait)
    case subscription(SubscriptionChange)
    /// The requested sections in lower case. Empty means all.
    case info(sections: [String])
    /// A command whose reply depends only on its arguments.
    case constant(RESPReply)

    package struct Hello: Hashable, Sendable {
        /// Nil keeps the current version.
        package var version: RESPVersion?
        package var credentials: Credentials?
        package var name: Bytes?
    }

    package struct Credentials: Hashable, Sendable {
        package var user: Bytes?
        package var password: Bytes
    }

    package struct Wait: Hashable, Sendable {
        var replicaCount: Int64
        /// Nil means no limit.
        var timeout: Duration?
    }

    package enum TransactionControl: Hashable, Sendable {
        case multi, exec, discard, unwatch
        case watch([Bytes])
    }

    package enum Session: Hashable, Sendable {
        case register
        case keepAlive(SessionID)
        case end(SessionID)
    }

    package enum Client: Hashable, Sendable {
        case id
        case info
        case getName
        case setName(Bytes)
        case setLibrary(LibraryField, Bytes)
        case setNoEvict(Bool)
        case setNoTouch(Bool)

        /// The raw value is the field's name in CLIENT SETINFO.
        package enum LibraryField: String, Sendable {
            case name = "lib-name"
            case version = "lib-ver"
        }
    }
}

extension Command {
    /// - Throws: the error to send, in the words of Redis 8.
    package static func parse(_ request: RESPRequest) throws(ReplyError) -> Command {
        try parse(try CommandID(request), request)
    }

    /// - Parameter id: from `CommandID(request)`, which has checked the number of arguments.
    static func parse(_ id: CommandID, _ request: RESPRequest) throws(ReplyError) -> Command {
        let name = id.name
        if let subcommand = id.subcommand { return try parse(subcommand, of: name, request) }
        switch name {
        case .get: return .read(.get(key: request[1]))
        case .set: return .write(try parseSet(request))
        case .del, .unlink: return .write(.delete(keys: words(request, from: 1)))
        case .exists, .touch: return .read(.countPresent(keys: words(request, from: 1)))
        case .incr: return .write(.add(key: request[1], amount: 1))
        case .decr: return .write(.add(key: request[1], amount: -1))
        case .incrby: return .write(.add(key: request[1], amount: try integer(request[2])))
        case .decrby: return .write(.add(key: request[1], amount: try negated(request[2])))
        case .mget: return .read(.getAll(keys: words(request, from: 1)))
        case .mset: return .write(.setAll(try pairs(name, request)))
        case .append: return .write(.append(key: request[1], suffix: request[2]))
        case .strlen: return .read(.length(key: request[1]))
        case .type: return .read(.type(key: request[1]))
        case .dbsize: return .read(.count)
        case .setnx, .msetnx: return .write(.setAllIfAbsent(try pairs(name, request)))
        case .setex, .psetex: return .write(try parseSetWithTime(name, request))
        case .getset: return .write(.set(key: request[1], value: request[2], .init(returnsOldValue: true)))
        case .getdel: return .write(.getAndDelete(key: request[1]))
        case .getex: return try parseGetAndExpire(request)
        case .delex: return try parseDeleteIf(request)
        case .digest: return .read(.digest(key: request[1]))
        case .setrange: return .write(try parseOverwrite(request))
        case .getrange, .substr:
            return try .read(.range(key: request[1], first: integer(request[2]), last: integer(request[3])))
        case .incrbyfloat: return .write(.addFloat(key: request[1], amount: request[2]))
        case .expire, .pexpire, .expireat, .pexpireat: return .write(try parseExpire(name, request))
        case .persist: return .write(.expire(key: request[1], .never, []))
        case .ttl, .pttl: return .read(.deadline(key: request[1], isRelative: true, inSeconds: name == .ttl))
        case .expiretime, .pexpiretime:
            return .read(.deadline(key: request[1], isRelative: false, inSeconds: name == .expiretime))
        case .keys: return .read(.keys(pattern: request[1]))
        case .scan: return .read(try parseScan(request))
        case .randomkey: return .read(.randomKey)
        case .rename, .renamenx: return .write(.rename(key: request[1], to: request[2], replaces: name == .rename))
        case .copy: return .write(try parseCopy(request))
        case .publish: return .write(.publish(channel: request[1], message: request[2]))
        case .flushall, .flushdb: return .write(try parseFlush(request))
        case .multi: return .transaction(.multi)
        case .exec: return .transaction(.exec)
        case .discard: return .transaction(.discard)
        case .unwatch: return .transaction(.unwatch)
        case .watch: return .transaction(.watch(words(request, from: 1)))
        case .raftOnce: return try parseOnce(request)
        case .raftSession: return try parseSession(request)
        case .raftNode: return try parseNode(request)
        case .raftTransferLeader: return try parseTransfer(request)
        case .raftSnapshot: return .cluster(request.count == 1 ? .snapshot : .backup(try BackupRequest(request)))
        case .raftInfo: return .cluster(.info)
        case .raftHealth: return .cluster(.health)
        case .raftRepairTime: return .cluster(.repairTime)
        case .raftHash: return .cluster(.hash)
        default: return try parseAboutServer(name, request)
        }
    }

    static func words(_ request: RESPRequest, from first: Int) -> [Bytes] {
        (first..<request.count).map { request[$0] }
    }

    static func integer(_ word: Bytes) throws(ReplyError) -> Int64 {
        guard let value = Decimal.parse(word) else { throw .notAnInteger }
        return value
    }

    private static func negated(_ word: Bytes) throws(ReplyError) -> Int64 {
        let value = try integer(word)
        guard value != Int64.min else { throw ReplyError(message: "decrement would overflow") }
        return -value
    }

    private static func parseFlush(_ request: RESPRequest) throws(ReplyError) -> KeyValueWrite {
        guard request.count == 1 || (request.count == 2 && (request[1].isWord("async") || request[1].isWord("sync")))
        else { throw .syntax }
        return .deleteAll
    }
}
