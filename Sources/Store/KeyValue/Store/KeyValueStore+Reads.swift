extension KeyValueStore {
    /// One SCAN visits at most about this many keys, whatever its COUNT.
    private static let scannedKeysLimit: Int64 = 100_000
    /// What KEYS and SCAN count in addition to their replies.
    private static let searchEffortBytes = 4 << 20

    /// - Parameters:
    ///   - now: the time from which TTL counts, if it is later than the store's. It never decides whether a key exists.
    ///   - ahead: see `LogClock.aheadMilliseconds`.
    package func answer(_ read: KeyValueRead, now: UnixMilliseconds = 0, ahead: Int64 = 0) -> RESPReply {
        switch read {
        case .get(let key): .value(value(of: key))
        case .getAll(let keys): .array(keys.map { .value(value(of: $0)) })
        case .countPresent(let keys): .integer(Int64(keys.count { record(of: $0) != nil }))
        case .length(let key): .integer(Int64(value(of: key)?.count ?? 0))
        case .type(let key): .simple(value(of: key) == nil ? "none" : "string")
        case .count: .integer(Int64(count))
        case .range(let key, let first, let last): .bulk(range(of: key, Int(first), Int(last)))
        case .deadline(let key, let isRelative, let inSeconds):
            .integer(deadline(of: key, since: isRelative ? max(now, time) : timeShift + ahead, inSeconds: inSeconds))
        case .keys(let pattern): keys(matching: pattern)
        case .scan(let cursor, let pattern, let count): scan(from: cursor, pattern, count: count)
        case .randomKey: .value(pairs.randomRecord { !$0.isOverdue(at: time) }.map { Array($0.key)[...] })
        case .watch(let keys):
            .array([.integer(Int64(history.revision))] + keys.map { .boolean(record(of: $0) != nil) })
        case .digest(let key): .value(value(of: key).map(ValueDigest.digits))
        case .failIfPresent(let key, let message, let otherwise):
            record(of: key) != nil ? .error("ERR", message.text) : otherwise.map(RESPReply.integer) ?? .null
        }
    }

    /// See `Keyspace.prefetch`.
    func prefetch(for reads: [KeyValueRead]) {
        guard reads.count > 1 else { return }
        var hashes: [UInt64] = []
        hashes.reserveCapacity(min(reads.count, Keyspace.prefetchedKeys))
        for case .get(let key) in reads.prefix(Keyspace.prefetchedKeys) {
            hashes.append(key.withUnsafeBytes(Keyspace.hash))
        }
        pairs.prefetch(hashes)
    }

    /// The work of a read that the size of its reply does not show. It counts toward the limits for replies, so that
    /// a pipeline or a transaction cannot repeat a slow read thousands of times while entries wait.
    func effortBytes(of read: KeyValueRead) -> Int {
        switch read {
        case .keys, .scan: Self.searchEffortBytes
        // The search for a key that is not overdue may visit all keys.
        case .randomKey: (pairs.deadlines.first?.deadline ?? .max) < time ? Self.searchEffortBytes : 0
        case .digest(let key): record(of: key)?.valueCount ?? 0
        default: 0
        }
    }

    /// Whether the answer may include a key that is overdue at `now`, but not yet at the store's time.
    func dependsOnExpiry(_ read: KeyValueRead, now: UnixMilliseconds) -> Bool {
        guard let first = pairs.deadlines.first, first.deadline < now else { return false }
        return read.namedKeys?.contains { record(of: $0)?.isOverdue(at: now) == true } ?? true
    }

    /// The value of a key. Shares the store's memory.
    package func value(of key: Bytes) -> Bytes? { record(of: key)?.value }

    /// Nil if the key is missing or overdue.
    func record(of key: Bytes) -> PairRecord? {
        guard let record = pairs[pairs.find(key)], !record.isOverdue(at: time) else { return nil }
        return record
    }

    // Keys and parts of values are copied. A slice would keep its whole pair in memory, unnoticed by the limits.

    private func range(of key: Bytes, _ first: Int, _ last: Int) -> Bytes {
        guard let value = value(of: key), first >= 0 || first <= last else { return [] }
        let start = first < 0 ? max(0, value.count + first) : first
        let end = min(last < 0 ? max(0, value.count + last) : last, value.count - 1)
        return start <= end ? Array(value.prefix(end + 1).dropFirst(start))[...] : []
    }

    private func list(_ record: PairRecord, ifMatching matcher: inout Glob.Matcher, in keys: inout [RESPReply]) {
        if !record.isOverdue(at: time), matcher.matches(record.key) { keys.append(.bulk(Array(record.key)[...])) }
    }

    private func keys(matching pattern: Bytes) -> RESPReply {
        var keys: [RESPReply] = []
        var matcher = Glob.Matcher(pattern)
        pairs.forEachInNoOrder { list($0, ifMatching: &matcher, in: &keys) }
        return matcher.isExhausted ? .failure(.tooSlowPattern) : .array(keys)
    }

    private func scan(from cursor: UInt64, _ pattern: Bytes, count: Int64) -> RESPReply {
        guard Keyspace.knows(cursor: cursor) else { return .failure(.wrongCursor) }
        var keys: [RESPReply] = []
        var matcher = Glob.Matcher(pattern)
        let count = Int(max(1, min(count, Self.scannedKeysLimit)))
        let next = pairs.scan(from: cursor, count: count) { list($0, ifMatching: &matcher, in: &keys) }
        return matcher.isExhausted ? .failure(.tooSlowPattern) : .array([.bulk(text: "\(next)"), .array(keys)])
    }

    private func deadline(of key: Bytes, since start: UnixMilliseconds, inSeconds: Bool) -> Int64 {
        guard let record = record(of: key) else { return -2 }
        guard let deadline = record.deadline else { return -1 }
        let milliseconds = max(0, deadline - start)
        return inSeconds ? Int64((UInt64(milliseconds) + 500) / 1000) : milliseconds
    }
}

extension RESPReply {
    static func value(_ value: Bytes?) -> RESPReply { value.map { .bulk($0) } ?? .null }
}
