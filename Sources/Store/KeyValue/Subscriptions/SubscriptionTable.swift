/// The subscriptions on one server, and the messages that wait for their clients.
///
/// A client receives every message of its subscriptions, in order, or it is dropped. A dropped client receives nothing
/// more and cannot subscribe again, so a connection never has a gap in its messages.
struct SubscriptionTable: Sendable {
    /// What the caller must do after a change.
    enum Action: Hashable, Comparable, Sendable {
        /// Make the client's connection call `takeMessages` until the result is empty.
        case wake(UInt64)
        case disconnect(UInt64)
        /// Disconnect the client, and log the reason.
        case evict(UInt64, EvictionReason)
    }

    /// A message is stored once, however many clients wait for it.
    private struct Message {
        let reply: RESPReply
        /// About its size on the wire. The limit for one client counts this, as in Redis.
        let sizeBytes: Int
        var waitingClients: Int
    }

    private struct Backlog {
        /// Keys of `messages`, oldest first.
        var numbers = ArraySlice<Int>()
        /// The connection is sending this many of the oldest messages. They stay in the backlog until it takes more.
        var takenCount = 0
        var sizeBytes = 0
    }

    private static let framingBytes = 32
    /// Estimates of the memory for a message beyond its size, and for its place in one backlog.
    private static let messageOverheadBytes = 352
    private static let placeBytes = 16
    /// Bytes of messages that a client takes at a time.
    private static let portionBytes = 64 << 10

    /// A client whose backlog exceeds this is dropped.
    var backlogLimitBytes = Int.max
    /// The limit for all waiting messages, and separately for all subscriptions.
    private let totalLimitBytes: Int
    private(set) var channels = SubscriptionIndex()
    private(set) var patterns = SubscriptionIndex()
    /// The memory of all waiting messages.
    private(set) var messageBytes = 0
    private var messages: [Int: Message] = [:]
    private var lastNumber = 0
    /// Invariant: no backlog is empty.
    private var backlogs: [UInt64: Backlog] = [:]
    private var dropped: Set<UInt64> = []
    private var actions: [Action] = []

    init(totalLimitBytes: Int) { self.totalLimitBytes = totalLimitBytes }

    var hasSubscriptions: Bool { !channels.clients.isEmpty || !patterns.clients.isEmpty }

    func counts(of client: UInt64) -> SubscriptionCounts {
        SubscriptionCounts(channels: channels.count(of: client), patterns: patterns.count(of: client))
    }

    func backlog(of client: UInt64) -> (count: Int, sizeBytes: Int) {
        backlogs[client].map { ($0.numbers.count, $0.sizeBytes) } ?? (0, 0)
    }

    mutating func takeActions() -> [Action] {
        defer { actions = [] }
        return actions
    }

    // MARK: Clients

    /// Returns one confirmation for each name.
    mutating func apply(_ change: SubscriptionChange, for client: UInt64) -> [RESPReply] {
        guard !dropped.contains(client) else { return [.failure(.subscriberDropped)] }
        if change.subscribes {
            let added = change.names.reduce(0) { $0 + SubscriptionIndex.sizeBytes(of: $1) }
            guard channels.sizeBytes + patterns.sizeBytes + added <= totalLimitBytes else {
                return [.failure(.tooManySubscriptions)]
            }
        }
        let word = RESPReply.bulk(text: change.word)
        let names = change.names.isEmpty ? (change.isPattern ? patterns : channels).names(of: client) : change.names
        if names.isEmpty { return [.push([word, .null, .count(counts(of: client).total)])] }
        return names.map { name in
            switch (change.isPattern, change.subscribes) {
            case (false, true): channels.add(name, client)
            case (false, false): channels.remove(name, client)
            case (true, true): patterns.add(name, client)
            case (true, false): patterns.remove(name, client)
            }
            return .push([word, .bulk(name), .count(counts(of: client).total)])
        }
    }

    /// Returns a client's next messages. Call this after its connection has sent the previous ones.
    mutating func takeMessages(for client: UInt64, upTo limitBytes: Int = portionBytes) -> [RESPReply] {
        guard var backlog = backlogs.removeValue(forKey: client) else { return [] }
        for _ in 0..<backlog.takenCount { backlog.sizeBytes -= release(backlog.numbers.removeFirst()) }
        var replies: [RESPReply] = []
        var sizeBytes = 0
        for number in backlog.numbers {
            guard sizeBytes < limitBytes, let message = messages[number] else { break }
            replies.append(message.reply)
            sizeBytes += message.sizeBytes
        }
        backlog.takenCount = replies.count
        if !replies.isEmpty { backlogs[client] = backlog }
        return replies
    }

    /// Ends a client's subscriptions and discards its messages.
    mutating func reset(_ client: UInt64) {
        channels.removeAll(of: client)
        patterns.removeAll(of: client)
        for number in backlogs.removeValue(forKey: client)?.numbers ?? [] { _ = release(number) }
    }

    /// The client's connection has closed.
    mutating func remove(_ client: UInt64) {
        reset(client)
        dropped.remove(client)
    }

    mutating func drop(_ client: UInt64, for reason: EvictionReason? = nil) {
        reset(client)
        guard dropped.insert(client).inserted else { return }
        actions.append(reason.map { .evict(client, $0) } ?? .disconnect(client))
    }

    mutating func dropAllSubscribers() {
        for client in Set(channels.clients.values.joined()).union(patterns.clients.values.joined()) { drop(client) }
    }

    // MARK: Messages

    /// Returns the number of subscriptions that match.
    mutating func publish(_ payload: Bytes, to channel: Bytes) -> Int {
        var audiences: [(prefix: [RESPReply], clients: Set<UInt64>)] = []
        if let clients = channels.clients[channel] { audiences.append(([.bulk(text: "message")], clients)) }
        var undecided: Set<UInt64> = []
        for (pattern, clients) in patterns.clients {
            var matcher = Glob.Matcher(pattern)
            if matcher.matches(channel) { audiences.append(([.bulk(text: "pmessage"), .bulk(pattern)], clients)) }
            if matcher.isExhausted { undecided.formUnion(clients) }
        }
        // These clients may have missed the message.
        defer { for client in undecided { drop(client) } }
        guard !audiences.isEmpty else { return 0 }
        // Copy, because the slices keep a whole log entry in memory.
        let content: [RESPReply] = [.bulk(Array(channel)[...]), .bulk(Array(payload)[...])]
        let sizeBytes = Self.framingBytes + channel.count + payload.count
        var slow: Set<UInt64> = []
        for (prefix, clients) in audiences {
            lastNumber += 1
            messages[lastNumber] = Message(
                reply: .push(prefix + content),
                sizeBytes: sizeBytes,
                waitingClients: clients.count
            )
            messageBytes += Self.messageOverheadBytes + sizeBytes + Self.placeBytes * clients.count
            for client in clients {
                var backlog = backlogs.removeValue(forKey: client) ?? Backlog()
                if backlog.numbers.isEmpty { actions.append(.wake(client)) }
                backlog.numbers.append(lastNumber)
                backlog.sizeBytes += sizeBytes
                if backlog.sizeBytes > backlogLimitBytes { slow.insert(client) }
                backlogs[client] = backlog
            }
        }
        for client in slow { drop(client, for: .ownMessages) }
        if messageBytes > totalLimitBytes { dropSlowest() }
        return audiences.reduce(0) { $0 + $1.clients.count }
    }

    private mutating func dropSlowest() {
        let memoryBytes = backlogs.mapValues { $0.sizeBytes + $0.numbers.count * Self.messageOverheadBytes }
        for (client, _) in memoryBytes.sorted(by: { $0.value > $1.value }) {
            guard messageBytes > totalLimitBytes else { return }
            drop(client, for: .allMessages)
        }
    }

    /// One client no longer waits for this message. Returns the message's size.
    private mutating func release(_ number: Int) -> Int {
        guard let index = messages.index(forKey: number) else { preconditionFailure("a message was freed too early") }
        let sizeBytes = messages.values[index].sizeBytes
        messages.values[index].waitingClients -= 1
        messageBytes -= Self.placeBytes
        if messages.values[index].waitingClients == 0 {
            messages.remove(at: index)
            messageBytes -= Self.messageOverheadBytes + sizeBytes
        }
        return sizeBytes
    }
}
