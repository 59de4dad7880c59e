import ConclaveCollections

/// The supported commands. The raw value is the index in `specifications`.
package enum CommandName: Int, CaseIterable, Sendable {
    case append, auth, client, command, config, copy, dbsize, decr, decrby, del, delex, digest, discard, echo, exec
    case exists, expire, expireat, expiretime, flushall, flushdb, get, getdel, getex, getrange, getset, hello
    case incr, incrby, incrbyfloat, info, keys, mget, mset, msetnx, multi, persist, pexpire, pexpireat
    case pexpiretime, ping, psetex, psubscribe, pttl, publish, pubsub, punsubscribe, quit, raftHash, raftHealth
    case raftInfo, raftNode, raftOnce, raftRepairTime, raftSession, raftSnapshot, raftTransferLeader, randomkey
    case rename, renamenx, reset
    case role, scan, select, set, setex, setnx, setrange, slowlog, strlen, subscribe, substr, time, touch, ttl
    case type, unlink, unsubscribe, unwatch, wait, watch

    package init?(_ name: Bytes) {
        guard let packed = Self.pack(name), let found = Self.find(packed) else { return nil }
        // Different long names may be packed into the same word.
        if name.count > 8, !name.lazy.map(ASCII.lowercased).elementsEqual(Self.words[found.rawValue].utf8) {
            return nil
        }
        self = found
    }

    /// The name as Redis prints it, in lower case: `get`, `raft.once`.
    package var word: String {
        let name = String(describing: self)
        guard name.hasPrefix("raft") else { return name }
        let words = name.dropFirst("raft".count).reduce(into: "") {
            $0 += ($1.isUppercase ? "_" : "") + $1.lowercased()
        }
        return "raft." + words.dropFirst()
    }

    private static let words = allCases.map(\.word)

    /// Packs a name into one word, so that comparing takes one instruction. A name with more than eight letters is
    /// represented by its length and its last seven letters, with the top bit set.
    private static func pack(_ name: Bytes) -> UInt64? {
        guard let first = name.first, (1..<0x80).contains(first), name.count < 0x80 else { return nil }
        if name.count <= 8 { return letters(name) }
        return letters(name.suffix(7)) | UInt64(0x80 | name.count) << 56
    }

    private static func letters(_ name: Bytes) -> UInt64 {
        name.withUnsafeBytes { $0.reduce(0) { $0 << 8 | UInt64(ASCII.lowercased($1)) } }
    }

    /// In ascending order.
    private static let packed: [(word: UInt64, name: CommandName)] = allCases.map { name in
        guard let word = pack(Bytes(text: name.word)) else {
            preconditionFailure("the name \(name) is too long")
        }
        return (word, name)
    }.sorted { $0.word < $1.word }

    private static func find(_ word: UInt64) -> CommandName? {
        let table = packed
        let index = table.indices.partitioningIndex { table[$0].word >= word }
        return index < table.count && table[index].word == word ? table[index].name : nil
    }
}
