import Conclave
import ConclaveNet
import RaftCore

/// Relays one connection of a `FaultProxy` from the server that opened it to that server's peer.
///
/// A cut also stops what the receiver sends on this connection. A slow or thin link does not delay that.
struct LinkRelay: Behavior {
    enum Message {
        case senderReady
        case receiverReady
        case conditionChanged
        case bytesDue
        case routeOverdue
    }

    /// Reading from one side pauses while more than this waits for the other side.
    private static let bufferBytes = 1 << 20
    private static let routePatience = Duration.seconds(10)

    private let socket: Socket
    private let events: any SocketEvents
    private let proxy: FaultProxy
    private var sender: ConnectionIO?
    /// Nil until the route is known and the link is not cut.
    private var receiver: ConnectionIO?
    private var route: FaultProxy.Route?
    /// Invariant: once the route is known, these two cover exactly the bytes in `sender.received`.
    private var delayed = DelayLine()
    private var throttle = Throttle()
    private var timer: ActorTimer?
    private var hasSenderEnded = false
    private var hasSenderFailed = false
    private var hasReceiverEnded = false

    /// - Parameter route: nil if the sender names it.
    init(_ socket: Socket, route: FaultProxy.Route?, events: any SocketEvents, proxy: FaultProxy) {
        self.route = route
        self.socket = socket
        self.events = events
        self.proxy = proxy
    }

    mutating func started(_ context: borrowing Context<Message>) throws {
        let myself = context.myself
        sender = try ConnectionIO(socket, events: events) { myself.send(.senderReady) }
        guard let route else {
            context.after(Self.routePatience, send: .routeOverdue)
            return
        }
        guard proxy.attach(myself, to: route) else { return context.stop() }
        // Connects at once, because the receiver may speak first.
        myself.send(.conditionChanged)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        guard let sender else { return }
        let now = Duration.nanoseconds(context.now.nanoseconds)
        switch message {
        case .senderReady:
            let input = sender.receive()
            guard case .open(let bytes) = input else {
                if input != .ended { hasSenderFailed = true }
                hasSenderEnded = true
                break
            }
            if route == nil { readRoute(from: sender, at: now, context) } else { delayed.add(bytes: bytes, at: now) }
        case .receiverReady:
            if case .open = receiver?.receive() { break }
            hasReceiverEnded = true
        case .conditionChanged: if let timer = timer.take() { context.cancel(timer) }
        case .bytesDue: timer = nil
        case .routeOverdue: if route == nil { context.stop() }
        }
        if (try? forward(from: sender, at: now, context)) != true { context.stop() }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        if hasReceiverEnded { sender?.finish() } else { sender?.close() }
        receiver?.close()
        proxy.detach(context.myself)
    }

    private mutating func readRoute(from sender: ConnectionIO, at now: Duration, _ context: borrowing Context<Message>)
    {
        let start = Array(sender.received.bytes.prefix(ProxyRoute.longestLineBytes))
        guard let end = start.firstIndex(of: UInt8(ascii: "\n")) else {
            if start.count == ProxyRoute.longestLineBytes { context.stop() }
            return
        }
        guard let named = ProxyRoute(line: start[..<end]) else { return context.stop() }
        let link = Link(from: NodeID(named.from), to: NodeID(named.to))
        let route = FaultProxy.Route(link: link, address: named.address)
        guard proxy.attach(context.myself, to: route) else { return context.stop() }
        self.route = route
        sender.received.removeFirst(end + 1)
        delayed.add(bytes: sender.received.count, at: now)
    }

    /// Passes on what the link's condition allows. Returns false if the connection is over.
    private mutating func forward(
        from sender: ConnectionIO,
        at now: Duration,
        _ context: borrowing Context<Message>
    ) throws(SocketError) -> Bool {
        guard let route else { return !hasSenderEnded }
        defer {
            Self.limitInput(of: sender, to: self.receiver)
            if let receiver = self.receiver { Self.limitInput(of: receiver, to: sender) }
        }
        var delay = Duration.zero
        var bitsPerSecond: Int?
        switch proxy.condition(of: route.link) {
        case .cut: return !hasSenderEnded
        case .slow(let time): delay = time
        case .thin(let rate): bitsPerSecond = rate
        case .healthy: break
        }
        if receiver == nil {
            let myself = context.myself
            receiver = try ConnectionIO(connectingTo: route.address, events: events) { myself.send(.receiverReady) }
        }
        guard let receiver, try Self.move(receiver.received.count, from: receiver, to: sender) else { return false }
        // The receiver's last bytes must reach the sender.
        if hasReceiverEnded { return !hasSenderFailed && !sender.outgoing.isEmpty }
        let due = delayed.release(after: delay, at: now)
        let bytes = throttle.release(adding: due.bytes, bitsPerSecond: bitsPerSecond, at: now)
        let wait = throttle.waitingBytes > 0 ? Throttle.interval : due.wait
        proxy.count(bytes: bytes, on: route.link)
        do {
            guard try Self.move(bytes, from: sender, to: receiver) else { return false }
        } catch {
            // The receiver has closed. Its input ends after what it has sent.
            receiver.discardOutput()
        }
        if let wait, timer == nil { timer = context.after(wait, send: .bytesDue) }
        return !(hasSenderEnded && sender.received.isEmpty && receiver.outgoing.isEmpty)
    }

    /// Returns false if the bytes do not fit.
    private static func move(_ count: Int, from source: ConnectionIO, to sink: ConnectionIO) throws(SocketError) -> Bool
    {
        guard count > 0 else { return true }
        // SAFETY: the bytes are copied before `source.received` changes.
        guard sink.outgoing.append(UnsafeRawBufferPointer(rebasing: source.received.bytes[..<count])) else {
            return false
        }
        source.received.removeFirst(count)
        try sink.flush()
        return true
    }

    private static func limitInput(of source: ConnectionIO, to sink: ConnectionIO?) {
        if source.received.count + (sink?.outgoing.count ?? 0) > bufferBytes {
            source.pauseInput()
        } else if source.isPaused {
            source.resumeInput()
        }
    }
}
