/// The watched keys and queued commands of one connection. Other servers learn of them only with EXEC.
struct Transaction: Sendable {
    /// The limit for `sizeBytes`. The log's limit for an entry is lower, and is checked at EXEC.
    private static let maximumSizeBytes = 32 << 20
    /// The estimated memory for a watched key or a queued argument, without its bytes.
    private static let overheadBytes = 128

    private var watches: [Watch] = []
    /// A WATCH has failed. EXEC must fail too, because a pipeline may not have waited for that reply.
    private var hasLostWatch = false
    /// Nil before MULTI.
    private var queue: QueuedCommands?
    /// A command could not be queued.
    private var isAborted = false
    private var subscribes = false
    /// Estimated memory.
    private(set) var sizeBytes = 0

    var isOpen: Bool { queue != nil }
    var queuedCount: Int? { queue?.count }
    var watchedCount: Int { watches.count }

    mutating func handle(_ command: Command.TransactionControl) -> ConnectionState.Handling {
        switch (command, isOpen) {
        case (.multi, false): queue = QueuedCommands(watches: watches)
        case (.multi, true): return .reply(.error("ERR", "MULTI calls can not be nested"))
        case (.exec, true): return execute()
        case (.exec, false): return .reply(.error("ERR", "EXEC without MULTI"))
        case (.discard, true), (.unwatch, _): self = Transaction()
        case (.discard, false): return .reply(.error("ERR", "DISCARD without MULTI"))
        case (.watch(let keys), false): return .transaction(.watch(keys))
        case (.watch, true): return .reply(.error("ERR", "WATCH inside MULTI is not allowed"))
        }
        return .reply(.ok)
    }

    /// Queues a command of an open transaction. Returns nil for a command that takes effect at once.
    mutating func enqueue(_ id: CommandID, _ request: RESPRequest) -> RESPReply? {
        switch try? Command.parse(id, request) {
        case .transaction(.multi), .transaction(.exec), .transaction(.discard), .transaction(.watch), .quit, .reset:
            return nil
        case .once, .session, .cluster:
            return abort(ReplyError(message: "Command not allowed inside a transaction"))
        case .write(let write): return enqueue(write)
        case .read(let read): return enqueue(.read(read))
        default:
            // As in Redis, invalid arguments are reported by EXEC.
            guard !isAborted else { return .queued }
            if id.name == .subscribe || id.name == .psubscribe { subscribes = true }
            let words = request.arguments
            queue?.append(local: words)
            return grow(by: words.reduce(0) { $0 + $1.count + Self.overheadBytes })
        }
    }

    /// Returns the reply to a refused request, such as an unknown command. Aborts an open transaction.
    mutating func reject(_ request: RESPRequest, _ error: ReplyError) -> RESPReply {
        if CommandName(request[0]) == .exec {
            self = Transaction()
            return .error("EXECABORT", "Transaction discarded because of: \(error.message)")
        }
        return isOpen ? abort(error) : .failure(error)
    }

    /// Takes the answer to `KeyValueRead.watch`, or an error. Returns the reply to WATCH.
    mutating func watch(_ keys: [Bytes], answer: RESPReply) -> RESPReply {
        let size = keys.reduce(sizeBytes) { $0 + $1.count + Self.overheadBytes }
        guard size <= Self.maximumSizeBytes, case .array(let facts) = answer, case .integer(let revision) = facts.first
        else {
            hasLostWatch = true
            return size <= Self.maximumSizeBytes ? answer : .failure(.tooLongTransaction)
        }
        sizeBytes = size
        for (key, exists) in zip(keys, facts.dropFirst()) {
            watches.append(Watch(key: Array(key)[...], revision: revision.magnitude, existed: exists == .boolean(true)))
        }
        return .ok
    }

    private mutating func enqueue(_ write: KeyValueWrite) -> RESPReply {
        guard !isAborted, let size = queue?.append(write) else { return .queued }
        return grow(by: size + MemoryLayout<RESPReply>.stride)
    }

    private mutating func grow(by bytes: Int) -> RESPReply {
        sizeBytes += bytes
        return sizeBytes <= Self.maximumSizeBytes ? .queued : abort(.tooLongTransaction)
    }

    private mutating func abort(_ error: ReplyError) -> RESPReply {
        self = Transaction()
        queue = QueuedCommands(watches: [])
        isAborted = true
        return .failure(error)
    }

    private mutating func execute() -> ConnectionState.Handling {
        defer { self = Transaction() }
        guard let queue, !isAborted else {
            return .reply(.error("EXECABORT", "Transaction discarded because of previous errors."))
        }
        // A subscription starts some time after the entry. The client would miss the changes in between.
        if subscribes, queue.usesStore || !watches.isEmpty { return .reply(.failure(.subscriptionWithData)) }
        return hasLostWatch ? .reply(.nullArray) : .transaction(.execute(queue))
    }
}

extension RESPReply {
    fileprivate static let queued = RESPReply.simple("QUEUED")
}

extension ReplyError {
    fileprivate static let subscriptionWithData = ReplyError(
        code: "EXECABORT",
        message: "Transaction discarded because it subscribes and uses keys or PUBLISH: subscribe before MULTI"
    )
    fileprivate static let tooLongTransaction = ReplyError(
        message: "The transaction is too long for an entry of the replicated log: split it"
    )
}
