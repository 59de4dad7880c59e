import Conclave
import ConclaveFaultSites
import RaftCore

/// Everything that lasts as long as one association: its queue, proxies, replies and links.
///
/// Senders use it from any thread. Under its lock no user code runs, and nothing is released that could run any.
final class Session: Sendable {
    typealias Order = SendQueue<ActorHandle?>.Order

    struct State {
        typealias Proxies = [(actor: ActorHandle, outlet: ProxyOutlet)]

        enum Phase {
            case open
            /// A record was dropped at the hard limit, so no later one may leave. The peer's actor ends the session.
            case overloaded
            case ended
        }

        var phase = Phase.open
        var queue = SendQueue<ActorHandle?>()
        /// The peer's actor will look at the queue without being told.
        var isFlushDue = false
        var messagesSent = 0
        var blockedSenders = BlockedSenders()
        /// How often the session has tried to queue a waiting sender's message.
        var waitersTried = 0
        /// The proxies, by export number. An original has one proxy for each message type that it was resolved with.
        var proxies: [UInt64: Proxies] = [:]
        var weighted = WeightedOriginals()
        /// Replies that the peer owes.
        var replies: [UInt64: any OpenReply] = [:]
        var nextReply: UInt64 = 0
        /// Replies that this server owes, each with its request if that may still wait for capacity.
        var relays: [UInt64: (relay: ReplyRelay, request: (number: UInt64, message: WaitingMessage)?)] = [:]
        /// The waiting sends that have arrived, and how many wait for each export.
        var waitingSends: [UInt64: (message: WaitingMessage, export: Export)] = [:]
        var waitingSendCounts: [UInt64: Int] = [:]
        /// By the numbers that this server sends: even for its own links.
        var links: [UInt64: LinkHandle] = [:]
        var linkNumbers: [LinkHandle: UInt64] = [:]
        /// For links, and for messages that wait, in order of arrival.
        var lastNumber: UInt64 = 0
    }

    let directory: Directory
    let server: NodeID
    let process: UInt64
    /// The lower of the two servers' limits.
    let messageLimitBytes: Int
    let state = Guarded(State())
    private let actor: ActorRef<PeerBehavior.Message>

    init(_ peer: Peer, process: UInt64, messageLimitBytes: Int, actor: ActorRef<PeerBehavior.Message>) {
        directory = peer.directory
        server = peer.id
        self.process = process
        self.messageLimitBytes = messageLimitBytes
        self.actor = actor
    }

    /// Runs `body` under the lock. Then wakes the peer's actor if there is something new to send.
    func update<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        let (result, wakes) = state.withLock { state in
            let size = state.queue.sizeBytes
            let phase = state.phase
            let result = body(&state)
            let wakes = state.phase != phase || (!state.isFlushDue && state.queue.sizeBytes > size)
            if wakes { state.isFlushDue = true }
            return (result, wakes)
        }
        if wakes { actor.send(.flush) }
        return result
    }

    // MARK: Sending

    /// Queues a message. Returns nil, or why the caller keeps the outgoing message.
    func admit(_ outgoing: OutgoingMessage, _ kind: MessageHeader.Kind, to original: Original) -> Refusal? {
        update { state in
            if let reason = original.endReason { return .ended(reason) }
            guard state.phase == .open else { return .ended(.noConnection) }
            guard kind != .waitingSend || original.creditsTaken < original.address.credits,
                enqueue(outgoing, kind, to: original, &state) == nil
            else { return .full }
            if kind == .waitingSend { original.creditsTaken += 1 }
            return nil
        }
    }

    /// Queues a message of an open session, or returns what it lacks.
    func enqueue(_ outgoing: OutgoingMessage, _ kind: MessageHeader.Kind, to original: Original, _ state: inout State)
        -> Shortage?
    {
        let record = outgoing.record(kind, target: original.address.export, firstReply: state.nextReply)
        let order = Order.after(outgoing.sender)
        guard state.queue.backlog(for: record, order) < directory.options.queueLimitBytes else {
            return state.queue.takesLane(record, order) ? .lanes : .queue
        }
        guard
            outgoing.replies.isEmpty || state.replies.count + outgoing.replies.count <= directory.options.openReplyLimit
        else { return .replies }
        state.messagesSent += 1
        append(record, outgoing, &state)
        return nil
    }

    /// Queues the value of a reply, unless the session is over. Returns false if there is no space for it.
    func post(_ outgoing: OutgoingMessage, toReply number: UInt64, _ state: inout State) -> Bool {
        let record = outgoing.record(.value, target: number, firstReply: state.nextReply)
        let order = Order.after(outgoing.sender)
        guard state.replies.count + outgoing.replies.count <= 2 * directory.options.openReplyLimit,
            hasCapacity(forReply: record, sizeBytes: outgoing.payload.count, order, state)
        else { return false }
        if isBelowHardLimit(record, order, &state) { append(record, outgoing, &state) }
        return true
    }

    func hasCapacity(forReply record: FrameRecord, sizeBytes: Int, _ order: Order, _ state: State) -> Bool {
        sizeBytes <= WireLimit.shortReplyBytes
            || state.queue.backlog(for: record, order) < directory.options.replyLimitBytes
    }

    private func append(_ record: FrameRecord, _ outgoing: OutgoingMessage, _ state: inout State) {
        outgoing.isSent = true
        for reply in outgoing.replies {
            state.replies[state.nextReply] = reply
            state.nextReply += 1
        }
        state.queue.append(record, payload: outgoing.payload, .after(outgoing.sender))
    }

    /// Queues a record that is never refused, unless the session is over.
    func post(_ record: FrameRecord, _ order: Order) { update { post(record, order, &$0) } }

    func post(_ record: FrameRecord, _ order: Order, _ state: inout State) {
        if isBelowHardLimit(record, order, &state) { state.queue.append(record, order) }
    }

    private func isBelowHardLimit(_ record: FrameRecord, _ order: Order, _ state: inout State) -> Bool {
        guard state.phase == .open else { return false }
        if state.queue.backlog(for: record, order) < directory.options.hardLimitBytes { return true }
        state.phase = .overloaded
        return false
    }

    // MARK: For the peer's actor

    var isOverloaded: Bool { state.withLock { $0.phase == .overloaded } }

    /// Puts the records of one frame into `bytes`, which must be empty. Returns whether more may be ready.
    func takeRecords(into bytes: inout [UInt8]) -> Bool {
        var spent: [SendQueue<ActorHandle?>.Item] = []
        defer { withExtendedLifetime(spent) {} }
        return state.withLock { state in
            state.queue.takeRecords(into: &bytes)
            swap(&spent, &state.queue.spent)
            // A lane that waits for its receipt is in the queue, but is not ready.
            state.isFlushDue = !bytes.isEmpty && state.queue.sizeBytes > 0
            return state.isFlushDue
        }
    }

    /// Ends everything that depends on the association, with `noConnection`.
    func end() {
        let (ended, waiters) = state.withLock { state in
            defer { state = State(phase: .ended, messagesSent: state.messagesSent) }
            let originals = state.proxies.inOrder.compactMap(\.first?.outlet.original)
            let waiters = originals.flatMap { state.blockedSenders.end($0, .noConnection) }
            return (state, waiters)
        }
        Self.withdrawMessages(of: ended)
        for (relay, _) in ended.relays.inOrder { relay.expire() }
        if !PlantedBug.lostMonitor.fires {
            // Before the asks fail, so that an asker that looks again finds no such proxy in a group or registry.
            for proxy in ended.proxies.inOrder.joined() { proxy.actor.endProxy(.noConnection) }
        }
        AskError.stopped(.noConnection).failAsks { for reply in ended.replies.inOrder { reply.release() } }
        LinkHandle.exit(ended.links.inOrder, .noConnection)
        for waiter in waiters { waiter.wake() }
    }
}
