package import Conclave
package import ConclaveNet
package import ConclaveRaft
import Synchronization

/// Accepts the clients of a server, holds what their connections share, and closes the connections when the server
/// stops.
///
/// Each client has a `ClientConnection` in one of the `ClientShard` actors, which executes its commands on `server`.
package final class KeyValueService: Sendable {
    let server: RaftServer<KeyValueMachine>
    let information: ServerInformation
    let onEvent: @Sendable (ClientEvent) -> Void
    let limits: ClientLimits
    /// If set, clients must authenticate.
    let password: Secret?
    /// Maximum buffered input for a client that is not reading its replies.
    let unreadBytes: Int
    /// See `ClientLimits.inputBytes`.
    let maximumInputBytes: Int
    let readAhead: ReadAheadBudget
    let pipelines = PipelineShares()
    let sendQueues: SendQueueBudget
    /// Relaxed, because it guards no other data.
    private let unfinishedBytes = Atomic<Int>(0)
    private let clients = Mutex(Clients())
    package let statistics = CommandStatistics()
    let hub: MessageHub
    let slowLog = Mutex(SlowLog())
    /// Lock order: this, then the hub or the slow log.
    private let currentSettings: Mutex<ServerSettings>
    /// A copy of the setting, because each command reads it. Relaxed, because it guards no other data.
    private let slowMicroseconds = Atomic<Int>(-1)
    /// Whether this server has caught up with the log since its start, and so knows the store's time. Acquire and
    /// release, so that a reader also sees that time.
    private let hasCaughtUp: Atomic<Bool>

    private struct Clients {
        var shards: [ActorRef<ClientShard.Message>] = []
        var lastID: UInt64 = 0
        /// The connections that were admitted and have not closed yet.
        var admittedCount = 0
        /// The clients, by connection ID.
        var connected: [UInt64: ConnectedClient] = [:]
        /// Set when the server stops. `end` is finished when no client is connected.
        var stop: (step: ClientStop, end: AsyncStream<Void>.Continuation)?
    }

    package init(
        _ server: RaftServer<KeyValueMachine>,
        information: ServerInformation,
        limits: ClientLimits = ClientLimits(),
        password: Secret? = nil,
        onEvent: @escaping @Sendable (ClientEvent) -> Void = { _ in }
    ) {
        self.server = server
        self.information = information
        self.limits = limits
        self.password = password
        unreadBytes = ClientLimits.unreadBytes(within: server.memoryLimit)
        maximumInputBytes = limits.inputBytes ?? server.memoryLimit.map { $0.totalBytes / 8 } ?? .max
        readAhead = ReadAheadBudget(limitBytes: maximumInputBytes, stepBytes: ClientLimits.smallInputBytes)
        sendQueues = SendQueueBudget(limitBytes: ClientLimits.sendQueueBytes(within: server.memoryLimit))
        self.onEvent = onEvent
        hasCaughtUp = Atomic(information.store.probe != nil)
        hub = MessageHub(
            totalLimitBytes: ClientLimits.subscriberBytes(within: server.memoryLimit),
            isRepeatable: information.store.probe != nil
        )
        var settings = information.settings
        settings.maximumClients = limits.maximumClients
        currentSettings = Mutex(settings)
        follow(settings)
        information.store.listen(hub)
    }

    /// `finish` answers the commands that have arrived. A stop after it must not begin further ones.
    private static var actorOptions: SpawnOptions { SpawnOptions(restart: .permanent, onStop: .cancelHandler) }

    /// Starts all actors except the listener. `listen` calls this.
    package func start(in system: ActorSystem, shardCount: Int = 1) throws {
        precondition(shardCount > 0, "clients need a shard")
        let options = Self.actorOptions
        try system.spawn("expirer", options: options) { [self] in Expirer(server, sharedState: information.store) }
        try system.spawn("subscriber-watchdog", options: options) { [self] in SubscriberWatchdog(self) }
        let shards = try (1...shardCount).map { number in
            try system.spawn("clients-\(number)", options: options) { [self] in ClientShard(self) }
        }
        let proposer = try system.spawn("key-events", options: options) { [self] in KeyEventsProposer(self) }
        information.store.sendAnnouncements(to: proposer)
        clients.withLock { $0.shards = shards }
    }

    /// Serves the client of a simulation. Returns false if the server has too many clients.
    package func serve(_ stream: any SimulatedClientStream) -> Bool { admit(.simulated(stream)) }

    package func listen(on socket: Socket, events: any SocketEvents, in system: ActorSystem, shardCount: Int) throws {
        try start(in: system, shardCount: shardCount)
        try system.spawn("clients", options: Self.actorOptions) { [self] in
            ClientListener(on: socket, events: events, service: self)
        }
    }

    /// Passes a new connection to the next shard. Returns false if the server has too many clients.
    func admit(_ endpoint: ClientEndpoint) -> Bool {
        let admitted: (id: UInt64, shard: ActorRef<ClientShard.Message>)? = clients.withLock { clients in
            guard clients.admittedCount < limits.maximumClients else { return nil }
            clients.admittedCount += 1
            clients.lastID += 1
            return (clients.lastID, clients.shards[Int(clients.lastID % UInt64(clients.shards.count))])
        }
        guard let (id, shard) = admitted else { return false }
        shard.send(.open(endpoint, id: id))
        return true
    }

    /// Answers what the clients have sent, then closes their connections.
    /// - Parameter limit: the longest time to wait after each `ClientStop`.
    package func finish(within limit: Duration) async {
        for step in ClientStop.allCases {
            let (noneIsLeft, end) = AsyncStream.makeStream(of: Void.self)
            let connected = clients.withLock { clients in
                clients.stop = (step, end)
                return Array(clients.connected.values)
            }
            if connected.isEmpty { return }
            for client in connected { client.address.send(.stop(step)) }
            await Self.wait(for: noneIsLeft, end, atMost: limit)
        }
    }

    /// Transfers leadership if this server leads, so that its stop costs no election. Waits at most for `limit`.
    package func handOverLeadership(within limit: Duration) async {
        guard server.status.current.role == .leader else { return }
        let (isOver, end) = AsyncStream.makeStream(of: Void.self)
        server.administrate(.transferLeadership(to: nil), AdminCompletion { _ in end.finish() })
        await Self.wait(for: isOver, end, atMost: limit)
    }

    /// Waits for the end of `stream`, and ends it after `limit`.
    private static func wait(
        for stream: AsyncStream<Void>,
        _ end: AsyncStream<Void>.Continuation,
        atMost limit: Duration
    )
        async
    {
        let timeout = Task {
            try await Task.sleep(for: limit)
            end.finish()
        }
        for await _ in stream {}
        timeout.cancel()
    }

    // MARK: For the connections

    /// Answers a non-empty prefix of `reads`. See `KeyValueMachine.answer`.
    func read(_ reads: [KeyValueRead], _ finish: @escaping @Sendable (Result<[RESPReply], RaftError>) -> Void) {
        server.read(
            QueryCompletion(reads) { [self] result in
                guard case .success(let answers) = result, answers.isEmpty else { return finish(result) }
                server.propose(WriteBatch([.read(reads[0])]).bytes, CommandCompletion<KeyValueMachine>(finish))
            }
        )
    }

    /// Whether a batch can be proposed as it is, also as a part of another.
    func needsNoConversion(_ batch: WriteBatch) -> Bool {
        !batch.hasAbsoluteDeadline || hasCaughtUp.load(ordering: .acquiring) && information.store.aheadMilliseconds == 0
    }

    /// Proposes a client's writes. If the store's time is ahead of the time of day, their absolute deadlines are moved
    /// by as much. Otherwise they would pass early.
    ///
    /// A `TimeRepair` would be exact, but is not safe without an operator: if the clock is behind instead, all keys
    /// would expire early when it is corrected.
    func propose(
        _ batch: WriteBatch,
        as label: SessionCommand? = nil,
        _ finish: @escaping @Sendable (Result<[RESPReply], RaftError>) -> Void
    ) {
        guard !needsNoConversion(batch) else { return submit(batch.bytes, as: label, finish) }
        learnTime { [self] result in
            guard case .success = result else { return finish(result) }
            hasCaughtUp.store(true, ordering: .releasing)
            let ahead = information.store.aheadMilliseconds
            let writes = WriteBatch.writes(in: batch.bytes).map { $0.delayingDeadline(by: ahead) ?? $0 }
            submit(WriteBatch(writes).bytes, as: label, finish)
        }
    }

    private func submit(
        _ bytes: [UInt8],
        as label: SessionCommand?,
        _ finish: @escaping @Sendable (Result<[RESPReply], RaftError>) -> Void
    ) {
        let completion = CommandCompletion<KeyValueMachine>(finish)
        if let label { server.propose(label, bytes, completion) } else { server.propose(bytes, completion) }
    }

    /// A restarted server's clock continues from the last entry, however old that is. So only a new entry shows the
    /// leader's time.
    private func learnTime(_ finish: @escaping @Sendable (Result<[RESPReply], RaftError>) -> Void) {
        let nothing = KeyValueRead.length(key: [])
        let completion = CommandCompletion<KeyValueMachine> { [self] result in
            guard case .success = result else { return finish(result) }
            // The clock follows the entry only after this call, but before a read.
            read([nothing], finish)
        }
        server.propose(WriteBatch([.read(nothing)]).bytes, completion)
    }

    package var clientCount: Int { clients.withLock { $0.connected.count } }

    func connectionOpened(_ client: ConnectedClient) {
        statistics.countConnection()
        let step = clients.withLock { clients in
            clients.connected[client.id] = client
            return clients.stop?.step
        }
        if let step { client.address.send(.stop(step)) }
    }

    /// - Parameter ids: nil for all clients.
    func clientInfo(_ ids: Set<UInt64>?) -> [ClientInfo] {
        let connected = clients.withLock { $0.connected }
        let found = ids?.compactMap { connected[$0] } ?? Array(connected.values)
        return found.map { client in client.info.withLock { $0 } }
    }

    /// Closes another client's connection. From now on, it is not listed and has no subscriptions.
    func disconnect(_ id: UInt64) {
        hub.drop(id)
        clients.withLock { $0.connected.removeValue(forKey: id) }?.address.send(.disconnect)
    }

    func connectionClosed(_ id: UInt64) {
        hub.remove(id)
        let noneIsLeft = clients.withLock { clients in
            clients.admittedCount -= 1
            clients.connected[id] = nil
            return clients.connected.isEmpty ? clients.stop?.end : nil
        }
        noneIsLeft?.finish()
    }

    /// Adjusts the size of unfinished commands and transactions. Returns the total across all clients.
    @discardableResult
    func countUnfinished(_ change: Int) -> Int { unfinishedBytes.add(change, ordering: .relaxed).newValue }
}

// MARK: - Settings and statistics

extension KeyValueService {
    var settings: ServerSettings {
        var settings = currentSettings.withLock { $0 }
        settings.keyEvents = hub.keyEvents
        return settings
    }

    /// Like `changeSettings`, for a change that includes the cluster's selection of notifications.
    func proposeSettings(_ words: [Bytes], _ finish: @escaping @Sendable (Result<[RESPReply], RaftError>) -> Void) {
        var changed = settings
        do { try changed.set(words) } catch { return finish(.success([.failure(error)])) }
        let selection = changed.keyEvents
        let changeRest: @Sendable (Result<[RESPReply], RaftError>) -> Void = { [self] result in
            guard case .success = result else { return finish(result) }
            do throws(ReplyError) { try changeSettings(words) } catch { return finish(.success([.failure(error)])) }
            finish(.success([.ok]))
        }
        propose(WriteBatch([.selectKeyEvents(selection)])) { [self] result in
            guard case .failure(.notAdmitted) = result else { return changeRest(result) }
            server.propose(selection.announcement.bytes, CommandCompletion<KeyValueMachine>(changeRest))
        }
    }

    /// See `ServerSettings.set`.
    func changeSettings(_ words: [Bytes]) throws(ReplyError) {
        try currentSettings.withLock { settings throws(ReplyError) in
            try settings.set(words)
            follow(settings)
        }
    }

    private func follow(_ settings: ServerSettings) {
        hub.follow(settings)
        slowMicroseconds.store(settings.slowMicroseconds, ordering: .relaxed)
        slowLog.withLock { $0.limit(to: settings.slowLogCount) }
    }

    func isSlow(microseconds: Int) -> Bool { (0...microseconds).contains(slowMicroseconds.load(ordering: .relaxed)) }

    func logSlow(_ request: RESPRequest, microseconds: Int, of client: ConnectionState) {
        let entry = SlowLog.Entry(
            request,
            unixSeconds: information.timeOfDay.seconds,
            microseconds: microseconds,
            of: client
        )
        slowLog.withLock { $0.add(entry) }
    }

    /// The reply to INFO.
    func info(sections: [String]) -> RESPReply {
        var info = information.serverInfo(clientCount: clientCount)
        (info.statistics, info.commandStatistics) = statistics.infoLines
        info.statistics.append(("expired_keys", "\(information.store.expiredCount)"))
        info.statistics.append(("pubsub_channels", "\(hub.read { $0.channels.clients.count })"))
        info.statistics.append(("pubsub_patterns", "\(hub.read { $0.patterns.clients.count })"))
        if ServerInfo.includes("clients", in: sections) { info.clients = ClientInfo.infoLines(clientInfo(nil)) }
        return info.reply(sections: sections)
    }
}
