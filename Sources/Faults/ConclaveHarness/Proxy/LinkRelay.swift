import Conclave
import ConclaveNet
import RaftCore

/// Relays one connection of a `FaultProxy` between the server that has opened it, the dialer, and its peer.
///
/// Each direction has the condition of its own link, and ends by itself.
struct LinkRelay: Behavior {
    enum Message {
        case dialerReady
        case peerAnswered
        case peerReady
        case conditionChanged
        case bytesDue
        case routeOverdue
    }

    private static let routeTimeout = Duration.seconds(10)

    private let socket: Socket
    private let events: any SocketEvents
    private let proxy: FaultProxy
    private let dialer = RelaySide()
    /// Connects when the route is known and the dialer's link is not cut.
    private let peer = RelaySide()
    private var connecting: (socket: Socket, watch: any SocketWatch)?
    private var route: FaultProxy.Route?
    private var timer: ActorTimer?
    /// See `FaultProxy.hold`.
    private var isHeld = false

    /// - Parameter route: nil if the dialer names it.
    init(_ socket: Socket, route: FaultProxy.Route?, events: any SocketEvents, proxy: FaultProxy) {
        self.route = route
        self.socket = socket
        self.events = events
        self.proxy = proxy
    }

    private var isComplete: Bool { dialer.hasOutputEnded && peer.hasOutputEnded }

    mutating func started(_ context: borrowing Context<Message>) throws {
        let myself = context.myself
        try dialer.open(socket, events: events) { myself.send(.dialerReady) }
        guard let route else {
            context.after(Self.routeTimeout, send: .routeOverdue)
            return
        }
        guard proxy.attach(myself, to: route) else { return context.stop() }
        // Connects at once, because the peer may speak first.
        myself.send(.conditionChanged)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        let now = Duration.nanoseconds(context.now.nanoseconds)
        switch message {
        case .dialerReady:
            dialer.receive(at: now)
            if route == nil { readRoute(at: now, context) }
        case .peerAnswered: do { try finishConnecting(context.myself) } catch { peer.fail(at: now) }
        case .peerReady: peer.receive(at: now)
        case .conditionChanged, .bytesDue: break
        case .routeOverdue: if route == nil { context.stop() }
        }
        if let route { forward(along: route, at: now, context) }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        connecting?.watch.cancel()
        for side in [dialer, peer] { if isComplete { side.io?.finish() } else { side.io?.close() } }
        proxy.detach(context.myself)
    }

    private mutating func readRoute(at now: Duration, _ context: borrowing Context<Message>) {
        guard let io = dialer.io, !dialer.input.hasEnded else { return context.stop() }
        let start = Array(io.received.bytes.prefix(ProxyRoute.longestLineBytes))
        guard let end = start.firstIndex(of: UInt8(ascii: "\n")) else {
            if start.count == ProxyRoute.longestLineBytes { context.stop() }
            return
        }
        guard let named = ProxyRoute(line: start[..<end]) else { return context.stop() }
        let link = Link(from: NodeID(named.from), to: NodeID(named.to))
        let route = FaultProxy.Route(link: link, address: named.address)
        guard proxy.attach(context.myself, to: route) else { return context.stop() }
        self.route = route
        io.received.removeFirst(end + 1)
        dialer.input = LinkSchedule()
        dialer.input.add(bytes: io.received.count, at: now)
    }

    private mutating func connect(to address: SocketAddress, _ myself: ActorRef<Message>) throws(SocketError) {
        guard peer.io == nil, connecting == nil, !peer.hasOutputEnded else { return }
        let socket = try Socket.connect(to: address)
        connecting = (socket, try events.watch(socket, for: .writable) { myself.send(.peerAnswered) })
    }

    private mutating func finishConnecting(_ myself: ActorRef<Message>) throws(SocketError) {
        guard let route, let (socket, watch) = connecting else { return }
        guard !watch.take().isDisjoint(with: [.writable, .hangUp]) else { return }
        connecting = nil
        watch.cancel()
        try socket.finishConnecting(to: route.address)
        try peer.open(socket, events: events) { myself.send(.peerReady) }
    }

    private mutating func forward(
        along route: FaultProxy.Route,
        at now: Duration,
        _ context: borrowing Context<Message>
    ) {
        if proxy.condition(of: route.link) != .cut {
            do { try connect(to: route.address, context.myself) } catch { peer.fail(at: now) }
        }
        var waits: [Duration] = []
        var isCut = false
        for (link, sender, receiver) in [(route.link, dialer, peer), (route.link.reversed, peer, dialer)] {
            let condition = proxy.condition(of: link)
            let wait = sender.forward(to: receiver, under: condition, at: now) { proxy.count(bytes: $0, on: link) }
            if let wait { waits.append(wait) }
            if condition == .cut, !receiver.hasOutputEnded { isCut = true }
        }
        guard !isComplete else { return context.stop() }
        if let timer = timer.take() { context.cancel(timer) }
        if let wait = waits.min() { timer = context.after(wait, send: .bytesDue) }
        if isHeld != (isCut && dialer.input.hasEnded) {
            isHeld.toggle()
            proxy.hold(context.myself, isHeld)
        }
    }
}
