/// The settings of CONFIG GET and CONFIG SET. Except for `keyEvents`, they belong to one server, and changes last
/// until it restarts.
struct ServerSettings: Hashable, Sendable {
    /// The limit for the data, in bytes. 0 means no limit.
    var maximumMemoryBytes = 0
    var maximumClients = 0
    var port = 0
    var keyEvents = KeyEventSelection()
    /// Commands that take at least this long enter the slow log. -1 turns the log off.
    private(set) var slowMicroseconds = 10_000
    private(set) var slowLogCount = 128
    /// A subscriber is disconnected if its unsent messages take more than this. If 0, only the total limit applies.
    private(set) var subscriberBacklogBytes = 32 << 20

    private enum Name: String, CaseIterable {
        case appendfsync, appendonly, databases, maxclients, maxmemory, port, save, timeout
        case outputLimit = "client-output-buffer-limit"
        case memoryPolicy = "maxmemory-policy"
        case keyEvents = "notify-keyspace-events"
        case bulkSize = "proto-max-bulk-len"
        case slowMicroseconds = "slowlog-log-slower-than"
        case slowLogCount = "slowlog-max-len"
        case keepAlive = "tcp-keepalive"
    }

    static func has(_ name: Bytes) -> Bool { Name(rawValue: name.keyword) != nil }

    /// Whether a CONFIG SET with these names and values changes `keyEvents`.
    static func selectsKeyEvents(_ words: [Bytes]) -> Bool {
        stride(from: 0, to: words.count, by: 2).contains { Name(rawValue: words[$0].keyword) == .keyEvents }
    }

    /// The reply to CONFIG GET. A setting that is asked for by name is returned in the client's spelling.
    func matching(_ patterns: [Bytes]) -> RESPReply {
        let globs = patterns.map { Glob(pattern: $0.lowercased) }
        var pairs: [RESPReply.Pair] = []
        for name in Name.allCases {
            let word = Bytes(text: name.rawValue)
            guard let index = globs.firstIndex(where: { $0.matches(word) }) else { continue }
            let spelling = globs[index].pattern == word ? patterns[index] : word
            pairs.append(RESPReply.Pair(.bulk(spelling), .bulk(text: value(of: name))))
        }
        return .map(pairs)
    }

    /// Applies all changes of a CONFIG SET, or none.
    /// - Parameter words: alternating names and values.
    mutating func set(_ words: [Bytes]) throws(ReplyError) {
        guard words.count.isMultiple(of: 2) else { throw .syntax }
        var changed = self
        var seen: Set<Name> = []
        for index in stride(from: 0, to: words.count, by: 2) {
            let quoted = ReplyError.quote(words[index])
            guard let name = Name(rawValue: words[index].keyword) else {
                throw ReplyError(message: "Unknown option or number of arguments for CONFIG SET - '\(quoted)'")
            }
            do throws(ReplyError) {
                guard seen.insert(name).inserted else { throw ReplyError(message: "duplicate parameter") }
                try changed.set(name, to: words[index + 1])
            } catch {
                throw ReplyError(
                    message: "CONFIG SET failed (possibly related to argument '\(quoted)') - \(error.message)"
                )
            }
        }
        self = changed
    }

    private func value(of name: Name) -> String {
        switch name {
        case .appendfsync: "always"
        case .appendonly: "yes"
        case .databases: "1"
        case .maxclients: "\(maximumClients)"
        case .maxmemory: "\(maximumMemoryBytes)"
        case .port: "\(port)"
        case .save: ""
        case .timeout: "0"
        case .outputLimit: "normal 0 0 0 slave 0 0 0 pubsub \(subscriberBacklogBytes) 0 0"
        case .memoryPolicy: "noeviction"
        case .keyEvents: "\(keyEvents)"
        case .bulkSize: "\(RESPLimits().bulkSizeBytes)"
        case .slowMicroseconds: "\(slowMicroseconds)"
        case .slowLogCount: "\(slowLogCount)"
        case .keepAlive: "\(ClientLimits.idleSecondsBeforeProbing)"
        }
    }

    private mutating func set(_ name: Name, to text: Bytes) throws(ReplyError) {
        switch name {
        case .keyEvents:
            guard let selection = KeyEventSelection(text) else { throw ReplyError(message: KeyEventSelection.advice) }
            keyEvents = selection
        case .slowMicroseconds: slowMicroseconds = try Self.integer(text, atLeast: -1)
        case .slowLogCount: slowLogCount = try Self.integer(text, atLeast: 0)
        case .outputLimit: try setOutputLimits(text)
        default:
            // The current value is accepted, so that a client can write back what it has read.
            guard text.keyword == value(of: name) else { throw ReplyError(message: "can't set immutable config") }
        }
    }

    /// Parses `class hard-limit soft-limit seconds`, once for each of at most three classes.
    private mutating func setOutputLimits(_ text: Bytes) throws(ReplyError) {
        let words = text.split(separator: UInt8(ascii: " "), maxSplits: 12)
        guard words.count.isMultiple(of: 4) else {
            throw ReplyError(message: "Wrong number of arguments in buffer limit configuration.")
        }
        for index in stride(from: 0, to: words.count, by: 4) {
            guard let kind = ClientFilter.Kind(rawValue: words[index].keyword), kind != .master else {
                throw ReplyError(message: "Invalid client class specified in buffer limit configuration.")
            }
            let numbers = words[index...].dropFirst().prefix(3).compactMap(Self.sizeBytes)
            guard numbers.count == 3 else {
                throw ReplyError(message: "Error in hard, soft or soft_seconds setting in buffer limit configuration.")
            }
            guard numbers.dropFirst(kind == .pubsub ? 1 : 0).allSatisfy({ $0 == 0 }) else {
                throw ReplyError(
                    message: "only subscribers have a limit, and only a hard one: use 'pubsub <bytes> 0 0'"
                )
            }
            if kind == .pubsub { subscriberBacklogBytes = numbers[0] }
        }
    }

    private static let units: [String: Int] = [
        "": 1, "b": 1, "k": 1000, "kb": 1024, "m": 1_000_000, "mb": 1_048_576, "g": 1_000_000_000, "gb": 1_073_741_824,
    ]

    private static func sizeBytes(_ text: Bytes) -> Int? {
        let digits = text.prefix(while: ASCII.isDigit)
        guard let number = Decimal.parse(digits), let unit = units[text[digits.endIndex...].keyword] else { return nil }
        return number <= Int.max / unit ? Int(number) * unit : nil
    }

    private static func integer(_ text: Bytes, atLeast minimum: Int) throws(ReplyError) -> Int {
        guard let number = Decimal.parse(text) else {
            throw ReplyError(message: "argument couldn't be parsed into an integer")
        }
        guard number >= minimum else {
            throw ReplyError(message: "argument must be between \(minimum) and \(Int64.max) inclusive")
        }
        return Int(number)
    }
}
