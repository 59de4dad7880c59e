public import Conclave

/// Accepts connections on a socket and starts an actor for each.
///
/// ```swift
/// let socket = try system.listen(on: .loopback(port: 7400))
/// try system.spawn("listener", options: .permanent) {
///     Listener(on: socket) { Echo(connection: $0) }
/// }
/// ```
///
/// The actors are children of the listener and are never restarted: a connection that failed is lost. To spawn the
/// listener itself, use `.permanent`. The socket outlives a restart, so waiting clients stay in the kernel's queue.
///
/// At `maximumConnections` the listener accepts further connections and closes them at once, so that their clients do
/// not wait. If the process has no file descriptors left, it tries again every 100 ms. It logs both as warnings.
///
/// A listener that stops accepts no more connections, and stops all its actors at the same time. They have the
/// listener's `onStop` option, unless you pass `connectionOptions`.
public struct Listener<Accepted: ActorBehavior>: Behavior {
    /// What the listener sends to itself.
    public typealias Message = ListenerMessage

    private var acceptor: Acceptor
    private let maximumConnections: Int
    /// If nil, uses the system's `socketEvents`.
    private let events: (any SocketEvents)?
    private let makeActor: @Sendable (Socket, ActorSystem) throws -> Accepted
    private var connectionOptions: SpawnOptions?
    private var connections = 0
    private var closingGroup: ClosingSockets.Group?
    private var attachResource: (@Sendable () throws -> Void)?

    /// `makeActor` makes the behaviour that owns an accepted socket. For the other parameters, see `Acceptor`.
    package init(
        on socket: Socket,
        maximumConnections: Int = 10_000,
        refusal: [UInt8] = [],
        events: any SocketEvents,
        onEvent: @escaping @Sendable (ListenerEvent) -> Void = { _ in },
        makeActor: @escaping @Sendable (Socket) throws -> Accepted
    ) where Accepted: SendableMetatype {
        self.init(socket, maximumConnections, refusal, events, onEvent) { socket, _ in try makeActor(socket) }
    }

    private init(
        _ socket: Socket,
        _ maximumConnections: Int,
        _ refusal: [UInt8],
        _ events: (any SocketEvents)?,
        _ onEvent: @escaping @Sendable (ListenerEvent) -> Void,
        _ makeActor: @escaping @Sendable (Socket, ActorSystem) throws -> Accepted
    ) {
        acceptor = Acceptor(on: socket, maximumConnections: maximumConnections, refusal: refusal, onEvent: onEvent)
        self.maximumConnections = maximumConnections
        self.events = events
        self.makeActor = makeActor
    }

    /// Starts accepting connections. Throws if `spawn` would refuse their actors.
    public mutating func started(_ context: borrowing Context<Message>) throws {
        try Accepted.checkHooks()
        try connectionOptions?.validate()
        context.stopChildrenTogether()
        // A listener inside another behaviour cannot own a resource.
        if ActorHandle(context.myself).behaviorType == Self.self { try attachResource?() }
        try acceptor.start(events ?? context.system.socketEvents(), context)
    }

    /// Accepts connections, or counts one that has ended.
    public mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        guard message.event != .connectionEnded else { return connections -= 1 }
        var count = connections
        acceptor.receive(message, context) { [maximumConnections, makeActor, closingGroup, connectionOptions] socket in
            guard count + (closingGroup?.excessCount ?? 0) < maximumConnections else { return false }
            let factory = ConnectionFactory(socket, context.system, makeActor)
            let connection = try context.spawnWithoutCaller(options: connectionOptions, factory.make)
            context.monitor(connection) { _ in .connectionEnded }
            count += 1
            return true
        }
        connections = count
    }
}

extension Listener where Accepted: ConnectionActorBehavior {
    /// Makes the behaviour of a listener.
    ///
    /// - Parameters:
    ///   - socket: a socket from ``Socket/listen(on:backlog:)``.
    ///   - maximumConnections: how many connections are served at a time.
    ///   - outputLimitBytes: ``Connection/send(_:)`` throws while a connection has this many unsent bytes.
    ///   - readAheadLimitBytes: while a client does not read, its connection reads ahead up to `outputLimitBytes`. The
    ///     connections share this limit for that, and two at a time may exceed it. It must not be negative, and `.max`
    ///     means no shared limit. Nil means 32 MiB, or twice the output limit if that is more. The unfinished
    ///     frames of a ``Framing`` share twice this limit in the same way.
    ///   - connectionOptions: for each connection's actor, such as a bounded mailbox. The actor is always temporary and
    ///     not significant, so the options about restarts have no effect.
    ///   - onEvent: called on the listener's actor when a connection is not served. Must not block.
    ///   - makeActor: makes the behaviour of a new connection's actor.
    public init(
        on socket: Socket,
        maximumConnections: Int = 10_000,
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        readAheadLimitBytes: Int? = nil,
        connectionOptions: SpawnOptions? = nil,
        onEvent: @escaping @Sendable (ListenerEvent) -> Void = { _ in },
        makeActor: @escaping @Sendable (Connection) throws -> Accepted
    ) {
        self.init(
            on: socket,
            maximumConnections,
            outputLimitBytes,
            readAheadLimitBytes: readAheadLimitBytes,
            events: nil,
            onEvent,
            makeActor
        )
        acceptor.logsEvents = true
        self.connectionOptions = connectionOptions
        self.connectionOptions?.restart = .temporary
        self.connectionOptions?.isSignificant = false
    }

    /// - Parameter events: if nil, those of the system.
    package init(
        on socket: Socket,
        _ maximumConnections: Int,
        _ outputLimitBytes: Int,
        readAheadLimitBytes: Int? = nil,
        events: (any SocketEvents)?,
        _ onEvent: @escaping @Sendable (ListenerEvent) -> Void,
        _ makeActor: @escaping @Sendable (Connection) throws -> Accepted
    ) {
        let limits = ConnectionLimits(outputBytes: outputLimitBytes)
        let group = ClosingSockets.Group()
        let sharedBytes = readAheadLimitBytes ?? ReadAheadBudget.defaultLimitBytes(outputLimitBytes: outputLimitBytes)
        let budget = ReadAheadBudget(limitBytes: sharedBytes)
        let frameBytes = min(sharedBytes, .max / 2) * 2
        let frames = ReadAheadBudget(limitBytes: frameBytes, stepBytes: FrameShare.stepBytes)
        let log = ListenerLog()
        self.init(socket, maximumConnections, [], events, onEvent) { accepted, system in
            let events = try events ?? system.socketEvents()
            let connection = try Accepted.makeConnection {
                try ConnectionDriver(accepted: accepted, limits, events, $0)
            }
            connection.resource.driver.withLock { driver in
                driver.closingGroup = group
                driver.readAheadShare = ReadAheadBudget.Share(of: budget)
                driver.frameShare = FrameShare(of: frames)
                driver.listenerLog = log
            }
            return try makeActor(connection)
        }
        closingGroup = group
        attachResource = {
            _ = try ResourceOwner.attach(turn: { (_: inout Self, _) in }, { ListenerResource(group, log, $0) })
        }
    }
}

/// Why a listener did not serve a connection.
public enum ListenerEvent: Sendable {
    /// A connection was closed at once, because the listener has reached its maximum.
    case connectionRefused(limit: Int)
    /// Accepting failed, for example because file descriptors ran out, and the listener will retry.
    case acceptFailed(SocketError)
}

/// A message that only a listener sends, to itself.
public struct ListenerMessage: RoutineMessage, Sendable {
    enum Event {
        case socketReady
        case retry
        case connectionEnded
    }

    let event: Event

    static let socketReady = ListenerMessage(event: .socketReady)
    static let retry = ListenerMessage(event: .retry)
    static let connectionEnded = ListenerMessage(event: .connectionEnded)
}

/// Makes a connection's behaviour. A closure would capture the type `Accepted`, which may not be `Sendable`.
private final class ConnectionFactory<Accepted: ActorBehavior>: Sendable {
    private let socket: Handover<Socket>
    private let system: ActorSystem
    private let makeActor: @Sendable (Socket, ActorSystem) throws -> Accepted

    init(
        _ socket: Socket,
        _ system: ActorSystem,
        _ makeActor: @escaping @Sendable (Socket, ActorSystem) throws -> Accepted
    ) {
        self.socket = Handover(socket)
        self.system = system
        self.makeActor = makeActor
    }

    func make() throws -> Accepted { try makeActor(socket.take(), system) }
}

extension ResourceOwner: ReadAheadOwner {}

extension Listener: ClientHost {}
