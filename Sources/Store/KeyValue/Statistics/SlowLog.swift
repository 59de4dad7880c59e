/// The most recent slow commands, for SLOWLOG.
struct SlowLog: Sendable {
    /// The most entries that are kept, whatever `slowlog-max-len` says. An entry takes at most about 8 kB.
    static let entryBound = 1024
    private static let wordCount = 32
    private static let wordSizeBytes = 128
    private static let keptBufferBytes = 8 << 10

    /// Under overload every command is slow, and most entries are never read. So a request is copied only if it has a
    /// large buffer or many arguments.
    fileprivate enum StoredCommand {
        case whole(RESPRequest)
        case shortened([RESPReply])

        init(_ request: RESPRequest) {
            let isSmall = request.bufferBytes <= keptBufferBytes && request.count <= wordCount
            self = isSmall ? .whole(request) : .shortened(excerpt(request))
        }

        var words: [RESPReply] {
            switch self {
            case .whole(let request): excerpt(request)
            case .shortened(let words): words
            }
        }
    }

    struct Entry: Sendable {
        fileprivate let command: StoredCommand
        fileprivate let unixSeconds: Int
        fileprivate let microseconds: Int
        fileprivate let address: String
        fileprivate let name: String

        init(_ request: RESPRequest, unixSeconds: Int, microseconds: Int, of client: ConnectionState) {
            command = StoredCommand(request)
            self.unixSeconds = unixSeconds
            self.microseconds = microseconds
            address = client.address
            name = client.labels.name
        }

        fileprivate func reply(id: Int) -> RESPReply {
            .array([
                .count(id), .count(unixSeconds), .count(microseconds), .array(command.words), .bulk(text: address),
                .bulk(text: name),
            ])
        }
    }

    /// Oldest first. Only the last `count` are in the log. Older ones are removed in bulk, which is cheaper.
    private var entries: [Entry] = []
    private var lastID = -1
    private var limit = entryBound
    private(set) var count = 0

    /// The newest entries first.
    func latest(_ wanted: Int) -> RESPReply {
        .array(entries.suffix(min(wanted, count)).reversed().enumerated().map { $1.reply(id: lastID - $0) })
    }

    mutating func add(_ entry: Entry) {
        entries.append(entry)
        lastID += 1
        count += 1
        limit(to: limit)
    }

    mutating func limit(to newLimit: Int) {
        limit = min(newLimit, Self.entryBound)
        count = min(count, limit)
        if entries.count > 2 * count { entries.removeFirst(entries.count - count) }
    }

    mutating func removeAll() {
        entries = []
        count = 0
    }

    /// Copies the start of a command, without passwords.
    private static func excerpt(_ request: RESPRequest) -> [RESPReply] {
        let shown = request.count > wordCount ? wordCount - 1 : request.count
        var words: [RESPReply] = []
        words.reserveCapacity(shown)
        let name = CommandName(request[0])
        for index in 0..<shown {
            let word = isSecret(index, of: name, request) ? Bytes(text: "(redacted)") : request[index]
            var copy = Array(word.prefix(wordSizeBytes))
            if word.count > wordSizeBytes { copy += "... (\(word.count - wordSizeBytes) more bytes)".utf8 }
            words.append(.bulk(copy[...]))
        }
        if shown < request.count { words.append(.bulk(text: "... (\(request.count - shown) more arguments)")) }
        return words
    }

    private static func isSecret(_ index: Int, of name: CommandName?, _ request: RESPRequest) -> Bool {
        guard index > 0 else { return false }
        let previous = request[index - 1]
        return switch name {
        case .auth: true
        case .hello: previous.isWord("auth") || request[max(0, index - 2)].isWord("auth")
        // Several settings of Redis are passwords. None of them exists here.
        case .config: index > 2 && request[1].isWord("set") && !index.isMultiple(of: 2) && !ServerSettings.has(previous)
        default: false
        }
    }
}
