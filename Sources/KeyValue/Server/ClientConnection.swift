import Conclave
import ConclaveNet
import ConclaveRaft
import Synchronization

enum ClientConnectionMessage: Sendable {
    case socketReady
    /// The commands in progress were applied or have failed.
    case finished(Result<[RESPReply], RaftError>)
    /// Resume sending after yielding to other actors.
    case proceed
    /// The server stops: answer the commands that have arrived and read nothing more.
    case endInput
    /// Close the connection without sending anything more.
    case disconnect
    /// The hub has published messages for this client.
    case messagesWaiting
    /// See `BufferUse`.
    case buffersExpired
}

/// Serves one client until it disconnects.
///
/// Consecutive writes become one proposal, consecutive reads one query. Only one such group is in progress at a time,
/// so commands take effect in the order in which the client sent them. The next command is parsed only after earlier
/// replies are sent. So replies do not pile up for a client that stops reading.
///
/// When the client closes its sending side, the commands that have arrived are still executed and answered.
struct ClientConnection: Behavior {
    typealias Message = ClientConnectionMessage

    private struct Group {
        var count: Int
        /// The protocol version of the replies. A later HELLO must not change it.
        var version: RESPVersion
        /// Empty except for reads. A query may answer only the first few; the rest are resubmitted.
        var reads: [KeyValueRead] = []
        /// The proposal, if some of its writes free space and others add data. Empty otherwise.
        var mixedWrites: [UInt8] = []
        /// Applied when the query has succeeded. See `subscribe`.
        var subscription: SubscriptionChange?
        var transaction: TransactionRequest?
    }

    /// The writes of a proposal that was refused for lack of space.
    private struct RefusedWrites {
        /// In reverse order, so that the next write is last.
        var writes: [KeyValueWrite]
        var version: RESPVersion
    }

    private enum Input {
        case open
        case ended
        /// After QUIT or a protocol error: input is discarded.
        case ignored
    }

    private static let groupedReads = 4096
    /// A proposal that has reached this many bytes takes no more writes.
    private static let proposalBytes = 1 << 20
    /// Maximum costly writes per proposal, so that a pipeline never exceeds the budgets for replies and work.
    private static let groupedCostlyWrites = min(
        ClientLimits.replyBytes / KeyValueStore.valueSizeBytesLimit,
        WorkBudget.costlyWrites
    )
    /// Bytes that are parsed, or encoded and sent, at a time.
    private static let chunkBytes = 64 << 10
    /// Bytes to send before other actors run.
    private static let sentPerTurnBytes = 256 << 10

    let service: KeyValueService
    private var acceptedSocket: Socket?
    private(set) var io: ConnectionIO?
    private var parser = RESPParser()
    var state: ConnectionState
    private var input = Input.open
    private var inProgress: Group?
    /// The unanswered part of a query. Resubmitted before `next` runs.
    private var unanswered: Group?
    /// Proposed again before `next` runs, with writes that free space separated from those that add data.
    private var refused: RefusedWrites?
    /// A parsed command that does not fit in the group in progress.
    private var next: ConnectionState.Handling?
    var replies = ReplyStream()
    /// Sending has failed: replies are discarded.
    private var isOutputLost = false
    /// This client's share of the service's input count, in bytes.
    private var countedInput = 0
    /// Runs while the client has not authenticated.
    private var authenticationTimer: ActorTimer?
    private var bufferUse = BufferUse()
    /// Set when the actor starts.
    private(set) var client: ConnectedClient?
    var activity = ClientFacts.Activity(lastCommandAt: .now)
    var replyMode = Command.ReplyMode.on
    /// The protocol version of the last executed command. `state` may already have handled a later HELLO.
    var pushVersion = RESPVersion.two
    private var hasMessages = false
    /// Messages and commands take turns, so that a stream of messages cannot delay UNSUBSCRIBE forever.
    private var isCommandDue = false
    /// Executes the WAIT in progress.
    private var waiter: ActorRef<ReplicaWaiter.Message>? {
        didSet { client?.facts.withLock { [waiter] in $0.waiter = waiter } }
    }

    init(_ socket: Socket, service: KeyValueService) {
        self.service = service
        acceptedSocket = socket
        state = ConnectionState(
            id: service.nextConnectionID(),
            address: socket.remoteAddress.map { "\($0)" } ?? "?",
            localAddress: socket.localAddress.map { "\($0)" } ?? "?",
            password: service.password
        )
    }

    mutating func started(_ context: borrowing Context<Message>) throws {
        guard let socket = acceptedSocket.take() else { preconditionFailure("a client connection is never restarted") }
        let myself = context.myself
        try socket.probeWhenIdle(ClientLimits.probing)
        io = try ConnectionIO(socket, events: service.events) { myself.send(.socketReady) }
        let facts = ClientFacts(
            id: state.id,
            address: state.address,
            localAddress: state.localAddress,
            descriptor: socket.descriptor,
            connectedAt: .now,
            activity: activity
        )
        let client = ConnectedClient(facts, actor: myself)
        self.client = client
        service.connectionOpened(client)
        limitAuthenticationTime(context)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .socketReady: readInput()
        case .finished(let result): finish(result)
        case .proceed: break
        case .endInput: endInput()
        case .messagesWaiting: hasMessages = true
        case .buffersExpired: bufferUse = BufferUse()
        case .disconnect:
            io.take()?.close()
            context.stop()
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        guard let io else { return }
        countInput(io)
        var sentBytes = 0
        while io.outgoing.isEmpty, sentBytes < Self.sentPerTurnBytes {
            advance(io, context)
            replies.encode(upTo: Self.chunkBytes)
            if replies.bytes.isEmpty {
                if input != .open, inProgress == nil { return context.stop() }
                break
            }
            sentBytes += replies.bytes.count
            send(io)
        }
        if sentBytes >= Self.sentPerTurnBytes { context.myself.send(.proceed) }
        if input != .open { waiter?.send(.inputEnded) }
        activity.sentBytes += sentBytes
        holdBack(io)
        limitAuthenticationTime(context)
        limitBuffers(io, context)
    }

    private mutating func limitBuffers(_ io: ConnectionIO, _ context: borrowing Context<Message>) {
        switch bufferUse.turnEnded() {
        case .keep: break
        case .startTimer: context.after(BufferUse.keepTime, send: .buffersExpired)
        case .free:
            io.received.freeIfEmpty()
            io.outgoing.freeIfEmpty()
            replies.freeIfEmpty()
        }
    }

    private mutating func limitAuthenticationTime(_ context: borrowing Context<Message>) {
        if state.isAuthenticated {
            if let timer = authenticationTimer.take() { context.cancel(timer) }
        } else if authenticationTimer == nil {
            authenticationTimer = context.after(service.limits.authenticationTime, send: .disconnect)
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        service.countInput(-countedInput)
        service.connectionClosed(state.id)
        io.take()?.close()
    }
}

// MARK: - Input

extension ClientConnection {
    private mutating func readInput() {
        guard let io else { return }
        switch io.receive() {
        case .open(let newBytes):
            activity.receivedBytes += newBytes
            if newBytes > 0 { activity.readCount += 1 }
        case .ended: endInput()
        case .failed(let error):
            // A disconnected client may have left unread input, so keep reading until EOF.
            if error.operation != .send { endInput() }
            loseOutput(io)
        }
        if input == .ignored { io.received.removeAll() }
    }

    private mutating func endInput() {
        guard input == .open else { return }
        input = .ended
        io?.pauseInput()
    }

    mutating func ignoreInput(_ io: ConnectionIO) {
        input = .ignored
        io.received.removeAll()
    }

    /// Pauses reading while enough input is buffered. TCP then slows the client down.
    private func holdBack(_ io: ConnectionIO) {
        guard input != .ended else { return }
        let limit = io.outgoing.isEmpty ? ClientLimits.readAheadBytes : service.unreadBytes
        if io.received.count >= (state.isAuthenticated ? limit : RESPLimits.unauthenticatedSizeBytes) {
            io.pauseInput()
        } else if io.isPaused {
            io.resumeInput()
        }
    }

    /// Disconnects this client if its buffered input grows while the other clients' total exceeds the limit. Pausing
    /// would not help, because the other clients may never complete their commands.
    private mutating func countInput(_ io: ConnectionIO) {
        activity.inputBytes = io.received.count + parser.unusedCount
        let bytes = activity.inputBytes + state.transaction.sizeBytes
        // Clients with little input are not counted, to avoid contention on the shared counter.
        guard max(bytes, countedInput) > ClientLimits.smallInputBytes else { return }
        let others = service.countInput(bytes - countedInput) - bytes
        let isGrowing = bytes > countedInput
        countedInput = bytes
        guard isGrowing, others > service.maximumInputBytes, !state.labels.isNoEvict else { return }
        if inProgress == nil, unanswered == nil, refused == nil, next == nil, replies.isEncoded {
            replies.add(.failure(.tooMuchInput), state.version)
        }
        ignoreInput(io)
        parser = RESPParser()
        state.transaction = Transaction()
        service.countInput(-countedInput)
        countedInput = 0
    }

    private mutating func takeNext(_ io: ConnectionIO) -> ConnectionState.Handling? {
        if let next = next.take() { return next }
        parser.isAuthenticated = state.isAuthenticated
        do {
            while input != .ignored {
                if let request = try parser.next() { return state.handle(request) }
                if io.received.isEmpty { return nil }
                let chunk = [UInt8](io.received.bytes.prefix(Self.chunkBytes))
                io.received.removeFirst(chunk.count)
                parser.append(chunk)
            }
            return nil
        } catch {
            return .close(after: error.reply)
        }
    }
}

// MARK: - Output

extension ClientConnection {
    private mutating func send(_ io: ConnectionIO) {
        guard !isOutputLost else {
            replies = ReplyStream()
            return
        }
        guard io.outgoing.append(replies.bytes) else { preconditionFailure("a chunk is larger than the send buffer") }
        replies.removeBytes()
        do { try io.flush() } catch { loseOutput(io) }
    }

    private mutating func loseOutput(_ io: ConnectionIO) {
        isOutputLost = true
        replies = ReplyStream()
        io.discardOutput()
    }
}

// MARK: - Commands

extension ClientConnection {
    /// Executes commands until a group is in progress, there are replies to send, or no command is left.
    private mutating func advance(_ io: ConnectionIO, _ context: borrowing Context<Message>) {
        while inProgress == nil, io.outgoing.isEmpty, replies.isEncoded, replies.bytes.count < Self.chunkBytes {
            if let group = unanswered.take() {
                ask(group, context.myself)
            } else if refused != nil {
                proposeRefused(context.myself)
            } else if hasMessages, !isCommandDue {
                addMessages()
            } else {
                isCommandDue = false
                if let handling = takeNext(io) {
                    beginCommands()
                    execute(handling, io, context)
                    if inProgress == nil { endCommands() }
                } else if !hasMessages {
                    return
                }
            }
        }
    }

    /// The command after CLIENT REPLY SKIP runs alone, because only its reply is discarded.
    private mutating func takeNextForGroup(_ io: ConnectionIO) -> ConnectionState.Handling? {
        replies.isMuted && replyMode == .on ? nil : takeNext(io)
    }

    private mutating func execute(
        _ handling: ConnectionState.Handling,
        _ io: ConnectionIO,
        _ context: borrowing Context<Message>
    ) {
        let myself = context.myself
        switch handling {
        case .reply(let reply) where state.meter.runs.last?.id.name == .ping: addAfterMessages(reply)
        case .reply(let reply): replies.add(reply, state.version)
        case .info(let sections): replies.add(service.info(sections: sections), state.version)
        case .local(let command): replies.add(perform(command), state.version)
        case .wait(let wait): start(wait, context)
        case .subscription(let change): if change.subscribes { subscribe(change, myself) } else { apply(change) }
        case .close(after: let reply):
            addAfterMessages(reply)
            ignoreInput(io)
        case .refuseBrowser:
            service.onEvent(.browserRefused(address: state.address))
            ignoreInput(io)
        case .write(let write): propose(write, io, myself)
        case .read(let read): query(read, io, myself)
        case .once(let label, let write):
            state.meter.outcome = .write
            inProgress = Group(count: 1, version: state.version)
            service.server.propose(label, WriteBatch([write]).bytes, commandCompletion(myself))
        case .transaction(let request):
            inProgress = Group(count: 1, version: state.version, transaction: request)
            ask(request, myself)
        case .session(let request):
            inProgress = Group(count: 1, version: state.version)
            ask(request, myself)
        case .cluster(let request):
            inProgress = Group(count: 1, version: state.version)
            ask(request, myself)
        }
    }

    private mutating func propose(_ first: KeyValueWrite, _ io: ConnectionIO, _ myself: ActorRef<Message>) {
        let version = state.version
        state.meter.outcome = .write
        // Reserve room for a typical write plus the input that is waiting in the parser.
        var batch = WriteBatch(reservingBytes: 384 + parser.unusedCount)
        batch.append(first)
        var costlyWrites = first.isCostly ? 1 : 0
        var isMixed = false
        let isShortOfSpace = service.server.isShortOfSpace
        while batch.bytes.count < Self.proposalBytes, costlyWrites < Self.groupedCostlyWrites,
            let handling = takeNextForGroup(io)
        {
            // Batches are refused as a whole, so keep deletions apart from other writes when space is short.
            guard case .write(let write) = handling, !isShortOfSpace || write.freesSpace == first.freesSpace else {
                next = handling
                break
            }
            state.meter.startParsed()
            batch.append(write)
            if write.isCostly { costlyWrites += 1 }
            if write.freesSpace != first.freesSpace { isMixed = true }
        }
        inProgress = Group(count: batch.count, version: version, mixedWrites: isMixed ? batch.bytes : [])
        service.server.propose(batch.bytes, commandCompletion(myself))
    }

    /// Proposes the leading run of refused writes that either all free space or all add data.
    private mutating func proposeRefused(_ myself: ActorRef<Message>) {
        guard var rest = refused.take(), let first = rest.writes.last else { return }
        var batch = WriteBatch()
        while let write = rest.writes.last, write.freesSpace == first.freesSpace {
            batch.append(write)
            rest.writes.removeLast()
        }
        if !rest.writes.isEmpty { refused = rest }
        inProgress = Group(count: batch.count, version: rest.version)
        service.server.propose(batch.bytes, commandCompletion(myself))
    }

    private mutating func query(_ first: KeyValueRead, _ io: ConnectionIO, _ myself: ActorRef<Message>) {
        var group = Group(count: 1, version: state.version, reads: [first])
        state.meter.outcome = .read
        while group.count < Self.groupedReads, let handling = takeNextForGroup(io) {
            guard case .read(let read) = handling else {
                next = handling
                break
            }
            state.meter.startParsed()
            group.reads.append(read)
            group.count += 1
        }
        ask(group, myself)
    }

    private mutating func ask(_ reads: Group, _ myself: ActorRef<Message>) {
        inProgress = reads
        service.read(reads.reads) { myself.send(.finished($0)) }
    }

    private func ask(_ request: Command.Session, _ myself: ActorRef<Message>) {
        switch request {
        case .register:
            service.server.registerSession(
                SessionCompletion { myself.send(.finished($0.map { [.integer(Int64($0.rawValue))] })) }
            )
        case .keepAlive(let session):
            service.server.keepAlive(session, SessionCompletion { myself.send(.finished($0.map { _ in [.ok] })) })
        case .end(let session):
            service.server.endSession(session, SessionCompletion { myself.send(.finished($0.map { _ in [.ok] })) })
        }
    }

    private mutating func ask(_ request: Command.Cluster, _ myself: ActorRef<Message>) {
        switch request {
        case .administrate(let command): service.server.administrate(command, adminCompletion(myself))
        case .snapshot: service.server.takeSnapshot(adminCompletion(myself))
        case .backup(let step): step.execute(on: service.server) { myself.send(.finished(.success([$0]))) }
        case .members: finish(.success([service.information.clusterFacts.members]))
        case .info: finish(.success([service.information.clusterFacts.info]))
        case .hash:
            service.server.hashState(
                StateHashCompletion { hash in
                    myself.send(hash.map { .finished(.success([$0.reply])) } ?? .finished(.failure(.serverStopped)))
                }
            )
        }
    }

    private mutating func start(_ wait: Command.Wait, _ context: borrowing Context<Message>) {
        let (service, myself) = (service, context.myself)
        waiter = try? context.spawn { ReplicaWaiter(wait, service: service, client: myself) }
        guard waiter != nil else { return replies.add(RaftError.overloaded.reply, state.version) }
        inProgress = Group(count: 1, version: state.version)
        // As in Redis, the time for which a client is blocked does not count as slow.
        endCommands()
    }

    private func commandCompletion(_ myself: ActorRef<Message>) -> CommandCompletion<KeyValueMachine> {
        CommandCompletion<KeyValueMachine> { myself.send(.finished($0)) }
    }

    private func adminCompletion(_ myself: ActorRef<Message>) -> AdminCompletion {
        AdminCompletion { result in
            switch result {
            case .success: myself.send(.finished(.success([.ok])))
            case .failure(let error): myself.send(.finished(.success([error.reply])))
            }
        }
    }

    /// Takes the replies to the group in progress. A query with long answers returns only the first ones.
    private mutating func finish(_ result: Result<[RESPReply], RaftError>) {
        guard var group = inProgress.take() else { preconditionFailure("a result without commands in progress") }
        switch result {
        case .success(let answers):
            if let change = group.subscription { apply(change) } else { add(answers, of: group) }
            if answers.count < group.count {
                group.reads.removeFirst(answers.count)
                group.count = group.reads.count
                unanswered = group
            }
        case .failure(let error) where !group.mixedWrites.isEmpty && [.diskFull, .outOfMemory].contains(error):
            // No write was applied. Retry the deletions separately, because they must work when space is short.
            refused = RefusedWrites(writes: WriteBatch.writes(in: group.mixedWrites).reversed(), version: group.version)
        case .failure(let error):
            add([RESPReply](repeating: error.reply, count: group.count), of: group)
        }
        if waiter != nil { waiter = nil }
        if case .failure = result { state.meter.outcome = .failure }
        endCommands()
        replies.encode(upTo: Self.chunkBytes)
    }
}

// MARK: - Subscriptions

extension ClientConnection {
    /// Subscribes after a linearizable read. By then this server has applied every earlier PUBLISH, so the client gets
    /// no old messages from a server that is catching up or has just restarted.
    private mutating func subscribe(_ change: SubscriptionChange, _ myself: ActorRef<Message>) {
        ask(Group(count: 1, version: state.version, reads: [.length(key: [])], subscription: change), myself)
    }

    private mutating func apply(_ change: SubscriptionChange) {
        replies.add(confirm(change, takesMessages: true), state.version)
    }

    /// See `MessageHub.apply`.
    private mutating func confirm(_ change: SubscriptionChange, takesMessages: Bool) -> [RESPReply] {
        guard let client else { preconditionFailure("a command before the actor started") }
        // A server with a full disk applies nothing, and lets the leader answer its reads.
        if change.subscribes, service.server.disk.space == .none { return [RaftError.diskFull.reply] }
        let pushes = service.hub.apply(change, for: client, takesMessages: takesMessages)
        state.subscriptions = service.hub.read { $0.counts(of: client.id) }
        return pushes
    }

    /// For PING and QUIT. A subscriber takes their replies as proof that it has all earlier messages.
    private mutating func addAfterMessages(_ reply: RESPReply) {
        guard state.subscriptions.total > 0 else { return replies.add(reply, state.version) }
        let id = state.id
        let messages = service.hub.takeAllMessages(for: id)
        let isDropped = service.hub.read { $0.counts(of: id).total == 0 }
        replies.add(messages + [isDropped ? .failure(.subscriberDropped) : reply], state.version)
    }

    private mutating func addMessages() {
        let messages = input == .ignored ? [] : service.hub.takeMessages(for: state.id)
        hasMessages = !messages.isEmpty
        isCommandDue = true
        // Messages can be left after a transaction has unsubscribed. In RESP2, the client would take them for replies.
        guard state.subscriptions.total > 0 || pushVersion == .three else { return }
        replies.add(messages, pushVersion)
    }
}

// MARK: - Transactions

extension ClientConnection {
    private mutating func ask(_ request: TransactionRequest, _ myself: ActorRef<Message>) {
        switch request {
        case .watch(let keys):
            state.meter.outcome = .read
            service.read([.watch(keys: keys)]) { myself.send(.finished($0)) }
        case .execute(let queue):
            state.meter.outcome = .write
            service.server.propose(queue.batch.bytes, commandCompletion(myself))
        }
    }

    /// Adds the replies to a group. The answers to a transaction become one reply.
    private mutating func add(_ answers: [RESPReply], of group: Group) {
        guard let request = group.transaction else { return replies.add(answers, group.version) }
        let results =
            switch request {
            case .watch(let keys): [state.transaction.watch(keys, answer: answers.first ?? .null)]
            case .execute(let queue): queue.replies(answers) { perform(queued: $0) }
            }
        replies.add(results, state.version)
        // The transaction may have contained HELLO.
        pushVersion = state.version
    }

    private mutating func perform(queued command: Command) -> [RESPReply] {
        switch state.handle(command) {
        case .reply(let reply): return [reply]
        case .info(let sections): return [service.info(sections: sections)]
        case .local(let command): return [perform(command)]
        case .wait: return [.count(service.information.assuredReplicas)]
        case .subscription(let change): return confirm(change, takesMessages: false)
        case .write, .read, .once, .transaction, .session, .cluster, .close, .refuseBrowser:
            preconditionFailure("a queued command that has no immediate reply")
        }
    }
}
