import Conclave
import ConclaveNet
import ConclaveRaft
import ConclaveSystem
import Synchronization

enum ClientConnectionMessage: Sendable {
    case socketReady
    /// The commands in progress were applied or have failed.
    case finished(Result<[RESPReply], RaftError>)
    /// The server stops.
    case stop(ClientStop)
    /// See `ClientStop.awaitQuiet`.
    case checkQuiet
    /// Close the connection without sending anything more.
    case disconnect
    /// Like `disconnect`, and log the reason.
    case evict(EvictionReason)
    /// The hub has published messages for this client.
    case messagesWaiting
    /// See `BufferUse`.
    case buffersExpired
    /// See `ReadAheadBudget`.
    case readAheadGranted
    /// See `SendQueue.checkInterval`.
    case checkSendQueue
}

/// Serves one client until it disconnects. Its `ClientShard` passes it messages and gives it turns.
///
/// Consecutive writes become one proposal, consecutive reads one query. Only one such group is in progress at a time,
/// so commands take effect in the order in which the client sent them. The next command is parsed only after earlier
/// replies are sent. So replies do not pile up for a client that stops reading.
///
/// When the client closes its sending side, the commands that have arrived are still executed and answered.
struct ClientConnection {
    typealias ShardContext = Context<ClientShard.Message>

    /// What a connection needs after its turn.
    enum Need {
        /// Nothing, until it gets a message.
        case wait
        /// Another turn.
        case proceed
        case close
    }

    struct Group {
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
        /// The size of the proposal, without the excess of one long command.
        var proposedBytes = 0
        /// Whether it is a write that `ClientLimits.commandTime` applies to. Long ones get more time from the server.
        var isTimedWrite = false
        /// When `checkOverdue` has first found it.
        var foundAt: ActorClock.Instant?
    }

    /// The writes of a proposal that was refused for lack of space.
    struct RefusedWrites {
        /// In reverse order, so that the next write is last.
        var writes: [KeyValueWrite]
        var version: RESPVersion
    }

    enum Input {
        case open
        case ended
        /// After QUIT or a protocol error: input is discarded.
        case ignored
    }

    /// Bytes that are parsed, or encoded and sent, at a time.
    static let chunkBytes = 64 << 10

    let service: KeyValueService
    let myself: ClientAddress
    /// Nil once the connection is closed.
    private(set) var io: ConnectionIO?
    var parser = RESPParser()
    var state: ConnectionState
    var input = Input.open
    /// While the server stops: the bytes that had been received at the last check. See `ClientStop.awaitQuiet`.
    var quietBytes: Int?
    /// The bytes that had been received when the stop began.
    var bytesBeforeStop = 0
    /// Answers the rest of a pipeline that outlasts the first step of a stop. Commands that have begun still finish.
    var stopRefusal: RESPReply?
    /// Answers commands instead of the cluster, while the server gives up or an overdue result is still due.
    var refusal: RESPReply?
    var inProgress: Group?
    /// The unanswered part of a query. Resubmitted before `next` runs.
    var unanswered: Group?
    /// Proposed again before `next` runs, with writes that free space separated from those that add data.
    var refused: RefusedWrites?
    /// A parsed command that does not fit in the group in progress.
    var next: ConnectionState.Handling?
    var replies = ReplyStream()
    /// Sending has failed: replies are discarded.
    var isOutputLost = false
    /// The bytes in the parser if they are only the start of a command, and otherwise 0.
    var partialCommandBytes = 0
    /// Whether more input had arrived when the last command was parsed.
    var hadMoreInput = false
    /// This client's share of `KeyValueService.countUnfinished`.
    var countedUnfinishedBytes = 0
    /// How `PipelineShares` counts this client.
    var countedAs: PipelineShares.Client?
    var readAhead: ReadAheadBudget.Share
    /// The last answer of `readAhead`.
    var mayReadAhead = true
    /// From a wait for `readAhead` until all input has been read.
    var isReceiveBufferLocked = false
    /// Nil in a simulation, and once the connection is closed.
    var sendQueue: SendQueue?
    var isSendQueueCheckScheduled = false
    /// Runs while the client has not authenticated.
    private var authenticationTimer: ActorTimer?
    var bufferUse = BufferUse()
    /// What this turn has found so far.
    private var need = Need.wait
    let client: ConnectedClient
    var activity = ClientInfo.Activity(lastCommandAt: .now)
    var replyMode = Command.ReplyMode.on
    /// The protocol version of the last executed command. `state` may already have handled a later HELLO.
    var pushVersion = RESPVersion.two
    var hasMessages = false
    /// Messages and commands take turns, so that a stream of messages cannot delay UNSUBSCRIBE forever.
    var isCommandDue = false
    /// Nil until the client asks for a backup.
    var downloads: ClientDownloads?
    /// Executes the WAIT in progress.
    var waiter: ActorRef<ReplicaWaiter.Message>? {
        didSet { client.info.withLock { [waiter] in $0.waiter = waiter } }
    }

    init(_ endpoint: ClientEndpoint, at myself: ClientAddress, service: KeyValueService) throws(SocketError) {
        self.service = service
        self.myself = myself
        readAhead = ReadAheadBudget.Share(of: service.readAhead)
        if let socket = endpoint.socket { sendQueue = try SendQueue(of: socket, budget: service.sendQueues) }
        io = try endpoint.open { myself.send(.socketReady) }
        state = ConnectionState(
            id: myself.slot.id,
            address: endpoint.socket?.remoteAddress.map { "\($0)" } ?? "?",
            localAddress: endpoint.socket?.localAddress.map { "\($0)" } ?? "?",
            password: service.password
        )
        let info = ClientInfo(
            id: state.id,
            address: state.address,
            localAddress: state.localAddress,
            descriptor: endpoint.socket?.descriptor.rawValue ?? -1,
            connectedAt: .now,
            activity: activity
        )
        client = ConnectedClient(info, address: myself)
        service.connectionOpened(client)
    }

    /// Executes commands, and encodes a chunk of replies for `send`. Returns the bytes that it has parsed and encoded.
    mutating func execute(_ requests: inout SharedRequests, _ context: borrowing ShardContext) -> Int {
        guard let io, io.outgoing.isEmpty else { return 0 }
        let inputBytes = unparsedBytes(io)
        let isDone = advance(io, &requests, context)
        replies.encode(upTo: Self.chunkBytes)
        if !replies.bytes.isEmpty && !holdsReplies || !isDone {
            need = .proceed
        } else if input != .open, inProgress == nil {
            need = .close
        }
        return inputBytes - unparsedBytes(io) + replies.bytes.count
    }

    /// Sends the chunk that `execute` has encoded.
    mutating func send() {
        if need == .proceed, !replies.bytes.isEmpty, let io { sendReplies(io) }
    }

    mutating func endTurn(_ context: borrowing ShardContext) -> Need {
        var need = exchange(&self.need, with: .wait)
        guard let io, need != .close else { return .close }
        if input != .open { waiter?.send(.inputEnded) }
        releaseFinishedInput()
        countReadAhead()
        countPipeline()
        if !io.outgoing.isEmpty {
            growSendQueue(io, context)
            need = .proceed
        }
        scheduleSendQueueCheck(context)
        holdBack(io)
        limitAuthenticationTime(context)
        limitBuffers(io, context)
        return need == .proceed && io.outgoing.isEmpty && hasWork(io) ? .proceed : .wait
    }

    /// False only if `execute` would do nothing.
    private func hasWork(_ io: ConnectionIO) -> Bool {
        guard replies.isEncoded else { return true }
        guard inProgress == nil else { return false }
        return input != .open || hasMessages || unparsedBytes(io) > 0 || next != nil || unanswered != nil
            || refused != nil
    }

    private mutating func limitBuffers(_ io: ConnectionIO, _ context: borrowing ShardContext) {
        if !mayReadAhead { io.freeEmptyBuffers() }
        switch bufferUse.turnEnded() {
        case .keep: break
        case .startTimer: context.after(BufferUse.keepTime, send: .client(myself.slot, .buffersExpired))
        case .free:
            io.freeEmptyBuffers()
            replies.freeIfEmpty()
        }
    }

    mutating func limitAuthenticationTime(_ context: borrowing ShardContext) {
        if state.isAuthenticated {
            if let timer = authenticationTimer.take() { context.cancel(timer) }
        } else if authenticationTimer == nil {
            let time = service.limits.authenticationTime
            authenticationTimer = context.after(time, send: .client(myself.slot, .disconnect))
        }
    }

    /// Call this once. The steps of a turn do nothing afterwards.
    mutating func close(_ context: borrowing ShardContext) {
        if let timer = authenticationTimer.take() { context.cancel(timer) }
        waiter?.send(.end(withError: false))
        downloads?.close()
        service.countUnfinished(-countedUnfinishedBytes)
        service.pipelines.add(-1, countedAs.take())
        _ = readAhead.update(bytes: 0, for: client)
        sendQueue.take()?.close(now: context.now.nanoseconds)
        service.connectionClosed(state.id)
        // After QUIT, a protocol error or a stop, the client may have sent more than the server has read.
        if input != .open, io?.outgoing.isEmpty == true { io.take()?.finish() } else { io.take()?.close() }
    }
}
