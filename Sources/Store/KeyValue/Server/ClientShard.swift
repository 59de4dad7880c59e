import Conclave
import ConclaveNet
import ConclaveRaft

/// A connection's place in its shard. Places are reused, IDs are not.
struct ClientSlot: Sendable {
    let index: Int
    let id: UInt64
}

/// Where to send a connection's messages. After the connection has closed, they are ignored.
struct ClientAddress: Sendable {
    let shard: ActorRef<ClientShard.Message>
    let slot: ClientSlot

    func send(_ message: ClientConnectionMessage) { shard.send(.client(slot, message)) }
}

/// Serves a share of a server's clients. A server has one shard for each worker.
///
/// A turn takes all ready connections through each step together: read, execute, submit, send. Their commands reach
/// the cluster as one request, see `SharedRequests`. And no system call falls between two connections' commands, which
/// would evict this code from the processor's caches.
struct ClientShard: Behavior {
    enum Message: RoutineMessage, Sendable {
        case open(ClientEndpoint, id: UInt64)
        case client(ClientSlot, ClientConnectionMessage)
        /// The result of a shared request. The replies are in the order of the shares.
        case finished([SharedRequests.Share], Result<[RESPReply], RaftError>)
        /// Take another turn after yielding to other actors.
        case proceed
        /// See `ClientLimits.commandTime`.
        case checkOverdue
    }

    private final class Client {
        // SAFETY: only the shard uses these fields, and a connection has no reference to its shard's clients. So
        // accesses cannot overlap.
        @exclusivity(unchecked) var connection: ClientConnection
        /// Whether this client is in `ready`.
        @exclusivity(unchecked) var isReady = false
        @exclusivity(unchecked) var hasSocketEvents = false
        let slot: ClientSlot

        init(_ connection: consuming ClientConnection) {
            slot = connection.myself.slot
            self.connection = connection
        }
    }

    private static let clientsPerTurn = 128
    /// A turn takes no further client once it has read this many bytes, or parsed and encoded this many.
    private static let bytesPerTurn = 256 << 10

    private let service: KeyValueService
    private var clients: [Client?] = []
    private var freeIndexes: [Int] = []
    /// The clients that wait for a turn, in order.
    private var ready: [Client] = []
    /// How many of these have had their input read. Between turns, those that the last turn had no time for.
    private var readCount = 0
    private var isOverdueCheckScheduled = false

    init(_ service: KeyValueService) { self.service = service }

    mutating func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .open(let endpoint, let id): open(endpoint, id: id, context)
        case .client(let slot, let message):
            guard let client = find(slot) else { return }
            switch message {
            case .socketReady: client.hasSocketEvents = true
            case .finished(let result): if !client.connection.discardsResult() { client.connection.finish(result) }
            case .stop(let step):
                readReported(by: client)
                client.connection.stop(step, context)
            case .checkQuiet:
                readReported(by: client)
                client.connection.checkQuiet(context)
            case .messagesWaiting: client.connection.hasMessages = true
            case .buffersExpired: client.connection.bufferUse = BufferUse()
            case .readAheadGranted: break
            case .checkSendQueue: client.connection.checkSendQueue()
            case .disconnect: return close(client, context)
            case .evict(let reason):
                service.onEvent(.evicted(address: client.connection.state.address, reason))
                return close(client, context)
            }
            makeReady(client)
        case .finished(let shares, let result): finish(shares, result)
        case .proceed: break
        case .checkOverdue: checkOverdue(context)
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        readInput()
        let count = execute(context)
        for position in 0..<count { ready[position].connection.send() }
        for position in 0..<count { endTurn(of: ready[position], context) }
        ready.removeFirst(count)
        readCount -= count
        if count > 0 { scheduleOverdueCheck(context) }
        if !ready.isEmpty { context.myself.send(.proceed) }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for case let client? in clients { close(client, context) }
    }

    // MARK: The steps of a turn

    private mutating func readInput() {
        var bytes = 0
        while readCount < min(ready.count, Self.clientsPerTurn), bytes < Self.bytesPerTurn {
            let client = ready[readCount]
            if exchange(&client.hasSocketEvents, with: false) { bytes += client.connection.readInput() }
            client.connection.countReadAhead()
            readCount += 1
        }
    }

    /// Executes and submits the commands of the first clients of the turn. Returns the number of these clients.
    private func execute(_ context: borrowing Context<Message>) -> Int {
        var requests = SharedRequests(service.server, shard: context.myself)
        var count = 0
        var bytes = 0
        while count < readCount, bytes < Self.bytesPerTurn {
            bytes += ready[count].connection.execute(&requests, context)
            count += 1
        }
        requests.submit()
        return count
    }

    private mutating func endTurn(of client: Client, _ context: borrowing Context<Message>) {
        client.isReady = false
        switch client.connection.endTurn(context) {
        case .wait: if client.hasSocketEvents { makeReady(client) }
        case .proceed: makeReady(client)
        case .close: close(client, context)
        }
    }

    private mutating func finish(_ shares: [SharedRequests.Share], _ result: Result<[RESPReply], RaftError>) {
        var start = 0
        for share in shares {
            defer { start += share.count }
            guard let client = find(share.slot), !client.connection.discardsResult() else { continue }
            switch result {
            case .success(let replies):
                client.connection.finish(share: replies[(start..<start + share.count).clamped(to: replies.indices)])
            case .failure: client.connection.finish(result)
            }
            makeReady(client)
        }
    }

    // MARK: Overdue commands

    /// One timer serves all connections, so a command costs no timer and no reading of the clock.
    private mutating func scheduleOverdueCheck(_ context: borrowing Context<Message>) {
        guard !isOverdueCheckScheduled, let limit = service.limits.commandTime else { return }
        isOverdueCheckScheduled = true
        context.after(min(limit / 25, .milliseconds(100)), send: .checkOverdue)
    }

    private mutating func checkOverdue(_ context: borrowing Context<Message>) {
        isOverdueCheckScheduled = false
        guard let limit = service.limits.commandTime else { return }
        let now = context.now
        for case let client? in clients where client.connection.inProgress != nil {
            if client.connection.checkOverdue(now: now, limit: limit) { makeReady(client) }
            if client.connection.inProgress?.foundAt != nil { scheduleOverdueCheck(context) }
        }
    }

    // MARK: Clients

    private func find(_ slot: ClientSlot) -> Client? {
        guard slot.index < clients.count, let client = clients[slot.index], client.slot.id == slot.id else {
            return nil
        }
        return client
    }

    /// Input that was reported before a step of the stop has arrived, so it is still answered.
    private func readReported(by client: Client) {
        if exchange(&client.hasSocketEvents, with: false) { _ = client.connection.readInput() }
    }

    private mutating func makeReady(_ client: Client) {
        if !exchange(&client.isReady, with: true) { ready.append(client) }
    }

    private mutating func open(_ endpoint: ClientEndpoint, id: UInt64, _ context: borrowing Context<Message>) {
        let slot = ClientSlot(index: freeIndexes.last ?? clients.count, id: id)
        do {
            let address = ClientAddress(shard: context.myself, slot: slot)
            let client = Client(try ClientConnection(endpoint, at: address, service: service))
            if freeIndexes.popLast() == nil { clients.append(client) } else { clients[slot.index] = client }
            client.connection.limitAuthenticationTime(context)
        } catch {
            service.connectionClosed(id)
            service.onEvent(.listener(.acceptFailed(error)))
        }
    }

    /// Idempotent, because a closed client may still wait for its turn.
    private mutating func close(_ client: Client, _ context: borrowing Context<Message>) {
        guard find(client.slot) != nil else { return }
        clients[client.slot.index] = nil
        freeIndexes.append(client.slot.index)
        client.connection.close(context)
    }
}
