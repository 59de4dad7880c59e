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
    /// Bytes to send before other actors run.
    private static let sentPerTurnBytes = 256 << 10

    let service: KeyValueService
    /// Nil once the actor has started.
    private var endpoint: ClientEndpoint?
    private(set) var io: ConnectionIO?
    var parser = RESPParser()
    var state: ConnectionState
    var input = Input.open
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
    /// This client's share of the service's input count, in bytes.
    var countedInput = 0
    /// Runs while the client has not authenticated.
    private var authenticationTimer: ActorTimer?
    private var bufferUse = BufferUse()
    /// Set when the actor starts.
    private(set) var client: ConnectedClient?
    var activity = ClientFacts.Activity(lastCommandAt: .now)
    var replyMode = Command.ReplyMode.on
    /// The protocol version of the last executed command. `state` may already have handled a later HELLO.
    var pushVersion = RESPVersion.two
    var hasMessages = false
    /// Messages and commands take turns, so that a stream of messages cannot delay UNSUBSCRIBE forever.
    var isCommandDue = false
    /// Executes the WAIT in progress.
    var waiter: ActorRef<ReplicaWaiter.Message>? {
        didSet { client?.facts.withLock { [waiter] in $0.waiter = waiter } }
    }

    init(_ endpoint: ClientEndpoint, service: KeyValueService) {
        self.service = service
        self.endpoint = endpoint
        state = ConnectionState(
            id: service.nextConnectionID(),
            address: endpoint.socket?.remoteAddress.map { "\($0)" } ?? "?",
            localAddress: endpoint.socket?.localAddress.map { "\($0)" } ?? "?",
            password: service.password
        )
    }

    mutating func started(_ context: borrowing Context<Message>) throws {
        guard let endpoint = endpoint.take() else { preconditionFailure("a client connection is never restarted") }
        let myself = context.myself
        io = try endpoint.open { myself.send(.socketReady) }
        let facts = ClientFacts(
            id: state.id,
            address: state.address,
            localAddress: state.localAddress,
            descriptor: endpoint.socket?.descriptor ?? -1,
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
