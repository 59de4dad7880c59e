/// What COMMAND DOCS and the HELP subcommands say about a command.
struct CommandDocumentation: Sendable {
    enum Group: String, Sendable {
        case connection, generic, pubsub, raft, server, string, transactions
    }

    /// The Redis version that introduced the command. For `raft` commands, the Conclave version.
    let since: String
    /// The arguments, in the notation of `CommandArgument`.
    let syntax: String
    let summary: String

    fileprivate init(_ since: String, _ syntax: String, _ summary: String) {
        self.since = since
        self.syntax = syntax
        self.summary = summary
    }
}

private typealias Row = CommandDocumentation

private let expiry = "EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds"
private let killFilters =
    "ID client-id|TYPE type|USER username|ADDR address|LADDR address|SKIPME yes-or-no|MAXAGE seconds"

extension CommandName {
    var group: CommandDocumentation.Group {
        switch self {
        case .append, .decr, .decrby, .delex, .digest, .get, .getdel, .getex, .getrange, .getset, .incr, .incrby,
            .incrbyfloat, .mget, .mset, .msetnx, .psetex, .set, .setex, .setnx, .setrange, .strlen, .substr:
            .string
        case .auth, .client, .echo, .hello, .ping, .quit, .reset, .select: .connection
        case .command, .config, .dbsize, .flushall, .flushdb, .info, .role, .slowlog, .time: .server
        case .copy, .del, .exists, .expire, .expireat, .expiretime, .keys, .persist, .pexpire, .pexpireat, .pexpiretime,
            .pttl, .randomkey, .rename, .renamenx, .scan, .touch, .ttl, .type, .unlink, .wait:
            .generic
        case .discard, .exec, .multi, .unwatch, .watch: .transactions
        case .psubscribe, .publish, .pubsub, .punsubscribe, .subscribe, .unsubscribe: .pubsub
        case .raftHash, .raftHealth, .raftInfo, .raftNode, .raftOnce, .raftRepairTime, .raftSession, .raftSnapshot,
            .raftTransferLeader:
            .raft
        }
    }

    var documentation: CommandDocumentation {
        switch self {
        case .append: Row("2.0.0", "key value", "Appends a string to the value of a key")
        case .auth: Row("1.0.0", "[username] password", "Authenticates the connection")
        case .client: Row("2.4.0", "", "Describes and closes connections")
        case .command: Row("2.8.13", "", "Describes the commands")
        case .config: Row("2.0.0", "", "Returns and changes this server's settings")
        case .copy: Row("6.2.0", "source destination [DB index] [REPLACE]", "Copies a key")
        case .dbsize: Row("1.0.0", "", "Returns the number of keys")
        case .decr: Row("1.0.0", "key", "Subtracts one from the integer a key holds")
        case .decrby: Row("1.0.0", "key decrement", "Subtracts a number from the integer a key holds")
        case .del: Row("1.0.0", "key...", "Deletes keys")
        case .delex:
            Row("8.4.0", "key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]", "Deletes a key if its value matches")
        case .digest: Row("8.4.0", "key", "Returns a hash of a value")
        case .discard: Row("2.0.0", "", "Discards a transaction")
        case .echo: Row("1.0.0", "message", "Returns the given string")
        case .exec: Row("1.2.0", "", "Applies a transaction")
        case .exists: Row("1.0.0", "key...", "Counts how many of the keys exist")
        case .expire: Row("1.0.0", "key seconds [NX|XX|GT|LT]", "Sets a key's time to live in seconds")
        case .expireat: Row("1.2.0", "key unix-time-seconds [NX|XX|GT|LT]", "Sets a deadline in seconds")
        case .expiretime: Row("7.0.0", "key", "Returns a deadline in seconds")
        case .flushall, .flushdb: Row("1.0.0", "[ASYNC|SYNC]", "Deletes all keys")
        case .get: Row("1.0.0", "key", "Returns the value of a key")
        case .getdel: Row("6.2.0", "key", "Deletes a key and returns its value")
        case .getex: Row("6.2.0", "key [\(expiry)|PERSIST]", "Returns a value and sets its deadline")
        case .getrange: Row("2.4.0", "key start end", "Returns a part of a value")
        case .getset: Row("1.0.0", "key value", "Sets a key and returns its old value")
        case .hello: Row("6.0.0", "[protover [AUTH username password] [SETNAME name]]", "Selects the protocol version")
        case .incr: Row("1.0.0", "key", "Adds one to the integer a key holds")
        case .incrby: Row("1.0.0", "key increment", "Adds a number to the integer a key holds")
        case .incrbyfloat: Row("2.6.0", "key number", "Adds a floating-point number")
        case .info: Row("1.0.0", "[section]...", "Describes the server and its cluster")
        case .keys: Row("1.0.0", "pattern", "Returns all keys that match a pattern")
        case .mget: Row("1.0.0", "key...", "Returns the values of keys")
        case .mset: Row("1.0.1", "(key value)...", "Sets several keys at once")
        case .msetnx: Row("1.0.1", "(key value)...", "Sets keys if none of them exists")
        case .multi: Row("1.2.0", "", "Starts a transaction")
        case .persist: Row("2.2.0", "key", "Removes the deadline of a key")
        case .pexpire: Row("2.6.0", "key milliseconds [NX|XX|GT|LT]", "Sets a key's time to live in ms")
        case .pexpireat: Row("2.6.0", "key unix-time-milliseconds [NX|XX|GT|LT]", "Sets a deadline in ms")
        case .pexpiretime: Row("7.0.0", "key", "Returns a deadline in ms")
        case .ping: Row("1.0.0", "[message]", "Returns PONG, or the given string")
        case .psetex: Row("2.6.0", "key milliseconds value", "Sets a key with a time to live in ms")
        case .psubscribe: Row("2.0.0", "pattern...", "Receives the messages of all channels that match")
        case .pttl: Row("2.6.0", "key", "Returns a key's time to live in ms")
        case .publish: Row("2.0.0", "channel message", "Sends a message to a channel")
        case .pubsub: Row("2.8.0", "", "Describes the subscriptions on this server")
        case .punsubscribe: Row("2.0.0", "[pattern]...", "Ends subscriptions to patterns")
        case .quit: Row("1.0.0", "", "Closes the connection")
        case .randomkey: Row("1.0.0", "", "Returns a random key")
        case .rename: Row("1.0.0", "key newkey", "Renames a key")
        case .renamenx: Row("1.0.0", "key newkey", "Renames a key if the new name is free")
        case .reset: Row("6.2.0", "", "Resets the connection")
        case .role: Row("2.8.12", "", "Returns master, because every server accepts writes")
        case .scan:
            Row("2.8.0", "cursor [MATCH pattern] [COUNT count] [TYPE type]", "Returns the keys in several steps")
        case .select: Row("1.0.0", "index", "Selects the database; only 0 exists")
        case .set:
            Row(
                "1.0.0",
                "key value [NX|XX|IFEQ value|IFNE value|IFDEQ digest|IFDNE digest] [GET] [\(expiry)|KEEPTTL]",
                "Sets the value of a key"
            )
        case .setex: Row("2.0.0", "key seconds value", "Sets a key with a time to live")
        case .setnx: Row("1.0.0", "key value", "Sets a key if it does not exist")
        case .setrange: Row("2.2.0", "key offset value", "Overwrites a part of a value")
        case .slowlog: Row("2.2.12", "", "Lists the commands that took long")
        case .strlen: Row("2.2.0", "key", "Returns the length of a key's value")
        case .subscribe: Row("2.0.0", "channel...", "Receives the messages of channels")
        case .substr: Row("1.0.0", "key start end", "Returns a part of a value")
        case .time: Row("2.6.0", "", "Returns the time of this server's clock")
        case .touch: Row("3.2.1", "key...", "Counts how many of the keys exist")
        case .ttl: Row("1.0.0", "key", "Returns a key's time to live in seconds")
        case .type: Row("1.0.0", "key", "Returns the type of a key's value")
        case .unlink: Row("4.0.0", "key...", "Deletes keys")
        case .unsubscribe: Row("2.0.0", "[channel]...", "Ends subscriptions to channels")
        case .unwatch: Row("2.2.0", "", "Stops watching keys")
        case .wait: Row("3.0.0", "numreplicas timeout", "Waits until replicas have synced the earlier writes")
        case .watch: Row("2.2.0", "key...", "Makes EXEC depend on keys")
        case .raftHash: Row("0.1.0", "", "Returns a hash of this server's state, to compare servers")
        case .raftHealth: Row("0.2.0", "", "Checks whether this server can serve a read and keep a write")
        case .raftInfo: Row("0.1.0", "", "Returns the status of this server in its cluster")
        case .raftNode: Row("0.1.0", "[subcommand [argument]...]", "Lists and changes the servers of the cluster")
        case .raftOnce: Row("0.1.0", "session sequence first-unanswered command...", "Applies a write only once")
        case .raftRepairTime: Row("0.2.0", "", "Corrects the store's time if it is ahead of the servers' clocks")
        case .raftSession: Row("0.1.0", "(REGISTER|KEEPALIVE session|END session)", "Manages a session")
        case .raftSnapshot: Row("0.1.0", "[OPEN|READ id offset]", "Takes or downloads a snapshot of this server")
        case .raftTransferLeader: Row("0.1.0", "[server]", "Transfers leadership to another server")
        }
    }
}

extension Subcommand {
    var documentation: CommandDocumentation {
        switch self {
        case .clientGetName: Row("2.6.9", "", "Returns the name of this connection")
        case .clientGetRedir: Row("6.0.0", "", "Returns -1, because keys are not tracked for clients")
        case .clientID: Row("5.0.0", "", "Returns the ID of this connection")
        case .clientInfo: Row("6.2.0", "", "Describes this connection")
        case .clientKill: Row("2.4.0", "(address|(\(killFilters))...)", "Closes connections to this server")
        case .clientList: Row("2.4.0", "[TYPE type|ID client-id...]", "Describes the connections to this server")
        case .clientNoEvict: Row("7.0.0", "(ON|OFF)", "Exempts this connection from the limit on all clients' input")
        case .clientNoTouch: Row("7.2.0", "(ON|OFF)", "Has no effect, because keys have no access time")
        case .clientReply: Row("3.2.0", "(ON|OFF|SKIP)", "Suppresses all replies or the next one")
        case .clientSetInfo: Row("7.2.0", "(LIB-NAME name|LIB-VER version)", "Names the client's library")
        case .clientSetName: Row("2.6.9", "name", "Names this connection")
        case .clientUnblock: Row("5.0.0", "client-id [TIMEOUT|ERROR]", "Ends another client's WAIT")
        case .clientHelp, .commandHelp, .configHelp: Row("5.0.0", "", "Lists the subcommands")
        case .commandCount: Row("2.8.13", "", "Returns the number of commands")
        case .commandDocs: Row("7.0.0", "[command]...", "Returns the summaries and arguments of commands")
        case .commandGetKeys: Row("2.8.13", "command [argument]...", "Returns the arguments that are keys")
        case .commandGetKeysAndFlags: Row("7.0.0", "command [argument]...", "Returns the keys and how they are used")
        case .commandInfo: Row("2.8.13", "[command]...", "Returns the arity, flags and key positions of commands")
        case .commandList:
            Row("7.0.0", "[FILTERBY (MODULE name|ACLCAT category|PATTERN pattern)]", "Lists command names")
        case .configGet: Row("2.0.0", "pattern...", "Returns the settings whose names match")
        case .configResetStat: Row("2.0.0", "", "Resets the counters of INFO")
        case .configRewrite: Row("2.8.0", "", "Fails, because there is no configuration file")
        case .configSet: Row("2.0.0", "(parameter value)...", "Changes settings of this server until it restarts")
        case .pubsubChannels: Row("2.8.0", "[pattern]", "Lists the channels with subscribers on this server")
        case .pubsubNumPat: Row("2.8.0", "", "Counts the patterns with subscribers on this server")
        case .pubsubNumSub: Row("2.8.0", "[channel]...", "Counts each channel's subscribers on this server")
        case .pubsubHelp, .slowlogHelp: Row("6.2.0", "", "Lists the subcommands")
        case .slowlogGet: Row("2.2.12", "[count]", "Returns the latest slow commands: 10 by default, all for -1")
        case .slowlogLen: Row("2.2.12", "", "Counts the recorded slow commands")
        case .slowlogReset: Row("2.2.12", "", "Removes the recorded slow commands")
        }
    }
}
