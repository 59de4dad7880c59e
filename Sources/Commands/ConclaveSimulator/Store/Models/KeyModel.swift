internal import ConclaveKeyValue

/// The model of values and expiry: what each key holds after each entry of the log. It shares no code with the store.
///
/// Time is the highest stamp so far. A key expires in the first entry whose time is after its deadline.
struct KeyModel {
    typealias Key = StoreCall.Key

    struct Version {
        /// Nil if the key is missing.
        var value: String?
        var deadline: UnixMilliseconds?
        /// The entry that made this version.
        var revision = 0
        var isExpiry = false
    }

    struct Message: Equatable {
        let channel: String
        let payload: String
    }

    /// The number of entries so far.
    private(set) var revision = 0
    private(set) var time: UnixMilliseconds = 0
    private(set) var lastFlush = 0
    /// What was published and what has expired, in the order of the log.
    private(set) var messages: [Message] = []
    /// The versions of each key. Every write makes a version, even if the value stays the same.
    private var versions = Key.all.map { _ in [Version()] }

    static func channel(of key: Key) -> String { "__keyspace@0__:\(key)" }

    subscript(key: Key) -> Version { self[key, at: revision] }

    subscript(key: Key, at revision: Int) -> Version {
        versions[key.number].last { $0.revision <= revision } ?? Version()
    }

    mutating func beginEntry(stamp: UnixMilliseconds) {
        revision += 1
        time = max(time, stamp)
        for key in Key.all where self[key].deadline ?? .max < time {
            versions[key.number].append(Version(revision: revision, isExpiry: true))
            messages.append(Message(channel: Self.channel(of: key), payload: "expired"))
        }
    }

    func answer(_ read: StoreCall, at revision: Int) -> RESPReply {
        switch read {
        case .get(let key): return self[key, at: revision].value.map { .bulk(text: $0) } ?? .null
        case .getAll: return .array(Key.all.map { answer(.get($0), at: revision) })
        case .deadline(let key):
            let version = self[key, at: revision]
            return .integer(version.value == nil ? -2 : version.deadline ?? -1)
        default: preconditionFailure("\(read) is not a read")
        }
    }

    /// Applies a call in the current entry. Returns its reply, or nil if that depends on the server.
    mutating func perform(_ call: StoreCall) -> RESPReply? {
        switch call {
        case .get, .getAll, .deadline: return answer(call, at: revision)
        case .set(let key, let value, let lifetime, let ifAbsent):
            if ifAbsent, self[key].value != nil { return .null }
            write(key, value, deadline: lifetime.map { time + $0 })
        case .append(let key, let suffix):
            let value = (self[key].value ?? "") + suffix
            write(key, value, deadline: self[key].deadline)
            return .integer(Int64(value.utf8.count))
        case .add(let key, let amount):
            guard let old = Int64(self[key].value ?? "0") else { return .error("ERR", "not an integer") }
            write(key, "\(old + amount)", deadline: self[key].deadline)
            return .integer(old + amount)
        case .delete(let key): return .integer(delete(key) ? 1 : 0)
        case .expire(let key, let lifetime): return perform(.expireAt(key, time + lifetime))
        case .expireAt(let key, let deadline):
            guard let value = self[key].value else { return .integer(0) }
            if deadline > time { write(key, value, deadline: deadline) } else { delete(key) }
            return .integer(1)
        case .persist(let key):
            guard self[key].deadline != nil else { return .integer(0) }
            write(key, self[key].value, deadline: nil)
            return .integer(1)
        case .rename(let key, let target):
            guard let value = self[key].value else { return .error("ERR", "no such key") }
            guard key != target else { break }
            write(target, value, deadline: self[key].deadline)
            delete(key)
        case .flush:
            for key in Key.all { delete(key) }
            lastFlush = revision
        case .publish(let channel, let payload):
            messages.append(Message(channel: channel, payload: payload))
            return nil
        }
        return .ok
    }

    private mutating func write(_ key: Key, _ value: String?, deadline: UnixMilliseconds?) {
        versions[key.number].append(Version(value: value, deadline: deadline, revision: revision))
    }

    /// Returns whether the key existed.
    @discardableResult
    private mutating func delete(_ key: Key) -> Bool {
        guard self[key].value != nil else { return false }
        write(key, nil, deadline: nil)
        return true
    }

    /// Whether the key had a deadline, or had expired, just before or after this entry.
    func involvesExpiry(_ key: Key, at revision: Int) -> Bool {
        [self[key, at: revision - 1], self[key, at: revision]].contains { $0.isExpiry || $0.deadline != nil }
    }
}
