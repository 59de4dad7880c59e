internal import ConclaveKeyValue

/// A command of a simulated client. Times are in milliseconds.
enum StoreCall: Hashable, Sendable {
    /// One of a few keys, so that clients collide.
    struct Key: Hashable, Sendable, CustomStringConvertible {
        let number: Int

        static let shared = (0..<4).map(Key.init)
        /// Each transaction first sets this key to a unique value, which shows whether it was committed.
        static let marker = Key(number: shared.count)
        static let all = shared + [marker]

        private static let names = all.map { Bytes(text: "key-\($0.number)") }

        var bytes: Bytes { Self.names[number] }
        var description: String { bytes.text }
    }

    case get(Key)
    case getAll
    case deadline(Key)
    case set(Key, String, lifetime: Int64? = nil, ifAbsent: Bool = false)
    case append(Key, String)
    case add(Key, Int64)
    case delete(Key)
    case expire(Key, after: Int64)
    case expireAt(Key, UnixMilliseconds)
    case persist(Key)
    case rename(Key, to: Key)
    case flush
    case publish(channel: String, String)

    static let channels = ["news-0", "news-1"]

    var isRead: Bool {
        switch self {
        case .get, .getAll, .deadline: true
        default: false
        }
    }

    /// The keys that a read shows.
    var readKeys: [Key] {
        switch self {
        case .get(let key), .deadline(let key): [key]
        case .getAll: Key.all
        default: []
        }
    }

    var words: [String] {
        switch self {
        case .get(let key): ["GET", "\(key)"]
        case .getAll: ["MGET"] + Key.all.map(\.description)
        case .deadline(let key): ["PEXPIRETIME", "\(key)"]
        case .set(let key, let value, let lifetime, let ifAbsent):
            ["SET", "\(key)", value] + Self.options(lifetime: lifetime, ifAbsent: ifAbsent)
        case .append(let key, let suffix): ["APPEND", "\(key)", suffix]
        case .add(let key, let amount): ["INCRBY", "\(key)", "\(amount)"]
        case .delete(let key): ["DEL", "\(key)"]
        case .expire(let key, let lifetime): ["PEXPIRE", "\(key)", "\(lifetime)"]
        case .expireAt(let key, let deadline): ["PEXPIREAT", "\(key)", "\(deadline)"]
        case .persist(let key): ["PERSIST", "\(key)"]
        case .rename(let key, let target): ["RENAME", "\(key)", "\(target)"]
        case .flush: ["FLUSHALL"]
        case .publish(let channel, let message): ["PUBLISH", channel, message]
        }
    }

    private static func options(lifetime: Int64?, ifAbsent: Bool) -> [String] {
        (lifetime.map { ["PX", "\($0)"] } ?? []) + (ifAbsent ? ["NX"] : [])
    }

    /// The call as a part of a log entry. It only identifies the call there: the models never interpret it.
    var step: KeyValueWrite {
        switch try? Command.parse(RESPRequest(words.map { Array($0.utf8) })) {
        case .write(let write): write
        case .read(let read): .read(read)
        default: preconditionFailure("\(self) is neither a read nor a write")
        }
    }
}

extension StoreCall: CustomStringConvertible {
    var description: String { words.joined(separator: " ") }
}

extension RESPReply {
    /// One line for the report of a violation.
    var brief: String {
        switch self {
        case .simple(let text): text
        case .failure(let error): "the error \(error.code)"
        case .integer(let number): "\(number)"
        case .bulk(let bytes): "'\(bytes.text)'"
        case .null, .nullArray: "nil"
        case .array(let parts), .push(let parts): "[\(parts.map(\.brief).joined(separator: ", "))]"
        default: "\(self)"
        }
    }

    var errorCode: String? { if case .failure(let error) = self { error.code } else { nil } }

    /// Whether the command was not applied, and never will be.
    var isRefusal: Bool { errorCode.map(["NOLEADER", "OVERLOADED", "MISCONF", "OOM"].contains) ?? false }

    /// Whether the command may or may not be applied. A session that is gone may have applied an earlier attempt.
    var isUnknown: Bool { errorCode.map(["TIMEOUT", "UNKNOWN", "NOSESSION"].contains) ?? false }
}
