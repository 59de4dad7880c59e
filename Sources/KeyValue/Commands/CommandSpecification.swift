/// A command's description: its arity, which is checked, and the fields of COMMAND.
package struct CommandSpecification: Sendable {
    package enum Kind: Sendable {
        case connection
        case admin
        case read
        case write
    }

    package var name: CommandName
    /// The number of words, including the name. A negative number is a minimum: -2 means at least 2.
    package var arity: Int
    package var kind: Kind
    package var keys: Keys
    /// The Redis version that introduced the command. For `raft` commands, the Conclave version.
    package var since: String
    package var group: String
    package var summary: String

    package struct Keys: Hashable, Sendable {
        package var first: Int
        package var last: Int
        package var step: Int

        static let none = Keys(first: 0, last: 0, step: 0)
        static let one = Keys(first: 1, last: 1, step: 1)
        static let two = Keys(first: 1, last: 2, step: 1)
        static let rest = Keys(first: 1, last: -1, step: 1)
        static let pairs = Keys(first: 1, last: -1, step: 2)
    }

    package func accepts(wordCount: Int) -> Bool {
        arity >= 0 ? wordCount == arity : wordCount >= -arity
    }
}

extension CommandName {
    package var specification: CommandSpecification { Self.specifications[rawValue] }

    package static let specifications: [CommandSpecification] = allCases.map(describe)

    private static func describe(_ name: CommandName) -> CommandSpecification {
        func specify(
            _ arity: Int,
            _ kind: CommandSpecification.Kind,
            keys: CommandSpecification.Keys = .none,
            since: String = "1.0.0",
            _ group: String,
            _ summary: String
        ) -> CommandSpecification {
            CommandSpecification(
                name: name,
                arity: arity,
                kind: kind,
                keys: keys,
                since: since,
                group: group,
                summary: summary
            )
        }
        return switch name {
        case .append: specify(3, .write, keys: .one, since: "2.0.0", "string", "Appends a string to the value of a key")
        case .auth: specify(-2, .connection, "connection", "Authenticates the connection")
        case .client: specify(-2, .connection, since: "2.4.0", "connection", "Describes or names this connection")
        case .command: specify(-1, .admin, since: "2.8.13", "server", "Describes the commands")
        case .config: specify(-2, .admin, since: "2.0.0", "server", "Returns the server's settings")
        case .copy: specify(-3, .write, keys: .two, since: "6.2.0", "generic", "Copies a key")
        case .dbsize: specify(1, .read, "server", "Returns the number of keys")
        case .decr: specify(2, .write, keys: .one, "string", "Subtracts one from the integer a key holds")
        case .decrby: specify(3, .write, keys: .one, "string", "Subtracts a number from the integer a key holds")
        case .del: specify(-2, .write, keys: .rest, "generic", "Deletes keys")
        case .delex: specify(-2, .write, keys: .one, since: "8.4.0", "string", "Deletes a key if its value matches")
        case .discard: specify(1, .connection, since: "2.0.0", "transactions", "Discards a transaction")
        case .echo: specify(2, .connection, "connection", "Returns the given string")
        case .exec: specify(1, .connection, since: "1.2.0", "transactions", "Applies a transaction")
        case .exists: specify(-2, .read, keys: .rest, "generic", "Counts how many of the keys exist")
        case .expire: specify(-3, .write, keys: .one, "generic", "Sets a key's time to live in seconds")
        case .expireat: specify(-3, .write, keys: .one, since: "1.2.0", "generic", "Sets a deadline in seconds")
        case .expiretime: specify(2, .read, keys: .one, since: "7.0.0", "generic", "Returns a deadline in seconds")
        case .flushall: specify(-1, .write, "server", "Deletes all keys")
        case .flushdb: specify(-1, .write, "server", "Deletes all keys")
        case .get: specify(2, .read, keys: .one, "string", "Returns the value of a key")
        case .getdel: specify(2, .write, keys: .one, since: "6.2.0", "string", "Deletes a key and returns its value")
        case .getex: specify(-2, .write, keys: .one, since: "6.2.0", "string", "Returns a value and sets its deadline")
        case .getrange: specify(4, .read, keys: .one, since: "2.4.0", "string", "Returns a part of a value")
        case .getset: specify(3, .write, keys: .one, "string", "Sets a key and returns its old value")
        case .hello: specify(-1, .connection, since: "6.0.0", "connection", "Selects the protocol version")
        case .incr: specify(2, .write, keys: .one, "string", "Adds one to the integer a key holds")
        case .incrby: specify(3, .write, keys: .one, "string", "Adds a number to the integer a key holds")
        case .incrbyfloat: specify(3, .write, keys: .one, since: "2.6.0", "string", "Adds a floating-point number")
        case .info: specify(-1, .admin, "server", "Describes the server and its cluster")
        case .keys: specify(2, .read, "generic", "Returns all keys that match a pattern")
        case .mget: specify(-2, .read, keys: .rest, "string", "Returns the values of keys")
        case .mset: specify(-3, .write, keys: .pairs, since: "1.0.1", "string", "Sets several keys at once")
        case .msetnx: specify(-3, .write, keys: .pairs, since: "1.0.1", "string", "Sets keys if none of them exists")
        case .multi: specify(1, .connection, since: "1.2.0", "transactions", "Starts a transaction")
        case .persist: specify(2, .write, keys: .one, since: "2.2.0", "generic", "Removes the deadline of a key")
        case .pexpire: specify(-3, .write, keys: .one, since: "2.6.0", "generic", "Sets a key's time to live in ms")
        case .pexpireat: specify(-3, .write, keys: .one, since: "2.6.0", "generic", "Sets a deadline in ms")
        case .pexpiretime: specify(2, .read, keys: .one, since: "7.0.0", "generic", "Returns a deadline in ms")
        case .ping: specify(-1, .connection, "connection", "Returns PONG, or the given string")
        case .psetex: specify(4, .write, keys: .one, since: "2.6.0", "string", "Sets a key with a time to live in ms")
        case .pttl: specify(2, .read, keys: .one, since: "2.6.0", "generic", "Returns a key's time to live in ms")
        case .publish: specify(3, .write, since: "2.0.0", "pubsub", "Sends a message to a channel")
        case .quit: specify(-1, .connection, "connection", "Closes the connection")
        case .raftHash:
            specify(1, .admin, since: "0.1.0", "raft", "Returns a hash of this server's state, to compare servers")
        case .raftInfo: specify(1, .admin, since: "0.1.0", "raft", "Returns the status of this server in its cluster")
        case .raftNode: specify(-1, .admin, since: "0.1.0", "raft", "Lists and changes the servers of the cluster")
        case .raftOnce:
            specify(-5, .write, since: "0.1.0", "raft", "Applies a session's write only once")
        case .raftSession: specify(-2, .write, since: "0.1.0", "raft", "Registers, keeps alive or ends a session")
        case .raftSnapshot: specify(-1, .admin, since: "0.1.0", "raft", "Takes a snapshot on this server")
        case .raftTransferLeader: specify(-1, .admin, since: "0.1.0", "raft", "Transfers leadership to another server")
        case .randomkey: specify(1, .read, "generic", "Returns a random key")
        case .rename: specify(3, .write, keys: .two, "generic", "Renames a key")
        case .renamenx: specify(3, .write, keys: .two, "generic", "Renames a key if the new name is free")
        case .reset: specify(1, .connection, since: "6.2.0", "connection", "Resets the connection")
        case .scan: specify(-2, .read, since: "2.8.0", "generic", "Returns the keys in several steps")
        case .select: specify(2, .connection, "connection", "Selects the database; only 0 exists")
        case .set: specify(-3, .write, keys: .one, "string", "Sets the value of a key")
        case .setex: specify(4, .write, keys: .one, since: "2.0.0", "string", "Sets a key with a time to live")
        case .setnx: specify(3, .write, keys: .one, "string", "Sets a key if it does not exist")
        case .setrange: specify(4, .write, keys: .one, since: "2.2.0", "string", "Overwrites a part of a value")
        case .strlen: specify(2, .read, keys: .one, since: "2.2.0", "string", "Returns the length of a key's value")
        case .substr: specify(4, .read, keys: .one, "string", "Returns a part of a value")
        case .touch: specify(-2, .read, keys: .rest, since: "3.2.1", "generic", "Counts how many of the keys exist")
        case .ttl: specify(2, .read, keys: .one, "generic", "Returns a key's time to live in seconds")
        case .type: specify(2, .read, keys: .one, "generic", "Returns the type of a key's value")
        case .unlink: specify(-2, .write, keys: .rest, since: "4.0.0", "generic", "Deletes keys")
        case .unwatch: specify(1, .connection, since: "2.2.0", "transactions", "Stops watching keys")
        case .watch: specify(-2, .connection, keys: .rest, since: "2.2.0", "transactions", "Makes EXEC depend on keys")
        }
    }
}
