public import Conclave

/// The behaviour of an actor that serves one TCP connection.
///
/// The actor takes its own messages like any other, and is also called when bytes arrive. These calls never overlap, so
/// they need no lock. A ``Listener`` starts such an actor for each connection that it accepts, and `connect` of
/// `ActorSystem` or `Context` starts one for a connection to another server.
///
/// ```swift
/// struct Echo: ConnectionBehavior {
///     typealias Message = Never
///     let connection: Connection
///
///     mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
///         try connection.send(bytes)
///     }
/// }
/// ```
///
/// **Slow readers.** Reading pauses while unsent output exceeds half the output limit or 1 MB, whichever is less. A
/// client that sends requests without reading the replies therefore has to wait, and uses bounded memory.
///
/// **End.** The connection closes when the actor ends, and the actor ends when the connection does, unless
/// ``inputEnded(_:_:)`` says otherwise.
public protocol ConnectionBehavior: OpenBehavior, SendableMetatype {
    /// The connection that this behaviour was made for.
    var connection: Connection { get }

    /// Handles bytes that have arrived: at least one, at most 256 KB, in the order sent.
    ///
    /// TCP is a stream. The other side's message may arrive in several chunks, or several messages in one chunk.
    /// Throwing fails the actor.
    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) throws

    /// Called at most once, when the input has ended and all bytes have been received.
    ///
    /// `failure` says why the connection is lost, or could not be made. It is nil if the other side has closed only its
    /// own half: it may still read, and gets what the actor sends now.
    ///
    /// By default, the actor flushes its output and ends. If you implement this method, the actor runs until it stops
    /// itself.
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) throws
}

extension ConnectionBehavior {
    /// Ends the actor once its output is sent, or at once if the connection is lost.
    public mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) throws {
        if failure == nil { connection.finish() } else { context.stop() }
    }
}

extension ConnectionBehavior where Message == Never {
    /// Never called.
    public mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}
}

// MARK: - Connecting

extension ActorSystem {
    /// Connects to `address` and starts an actor that serves the connection, below the system's root.
    ///
    /// Returns at once. The actor may send before it is connected; the bytes wait. If the attempt fails,
    /// ``ConnectionBehavior/inputEnded(_:_:)`` is called. The kernel may take minutes to notice that a machine does not
    /// answer.
    ///
    /// - Parameters:
    ///   - address: where a server listens.
    ///   - outputLimitBytes: the maximum number of unsent bytes. See ``Connection/send(_:)``.
    ///   - makeActor: makes the behaviour. The actor is not restarted. To reconnect, call this method again.
    /// - Throws: `SocketError` if the attempt fails at once, for example without file descriptors, or what spawning
    ///   throws.
    @discardableResult
    public func connect<Connecting: ConnectionBehavior>(
        to address: SocketAddress,
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        makeActor: @escaping @Sendable (Connection) throws -> Connecting
    ) throws -> ActorRef<Connecting.Message> {
        try Connecting.connect(to: address, outputLimitBytes, socketEvents(), makeActor) { try spawn(nil, $0) }
    }
}

extension Context {
    /// Connects to `address` and starts a child that serves the connection.
    ///
    /// Like `connect` of `ActorSystem`, but the child ends with this actor.
    @discardableResult
    public func connect<Connecting: ConnectionBehavior>(
        to address: SocketAddress,
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        makeActor: @escaping @Sendable (Connection) throws -> Connecting
    ) throws -> ActorRef<Connecting.Message> {
        try Connecting.connect(to: address, outputLimitBytes, system.socketEvents(), makeActor) { try spawn(nil, $0) }
    }
}

extension ConnectionBehavior {
    fileprivate static func connect(
        to address: SocketAddress,
        _ outputLimitBytes: Int,
        _ events: any SocketEvents,
        _ makeActor: @escaping @Sendable (Connection) throws -> Self,
        _ spawn: (@escaping @Sendable () throws -> Self) throws -> ActorRef<Message>
    ) throws -> ActorRef<Message> {
        let actor = try spawn { try makeActor(try Connection(to: address, outputLimitBytes, events)) }
        open(actor)
        return actor
    }
}

extension Connection {
    fileprivate convenience init(
        to address: SocketAddress,
        _ outputLimitBytes: Int,
        _ events: any SocketEvents
    ) throws {
        let limits = ConnectionLimits(outputBytes: outputLimitBytes)
        try self.init { ring in try ConnectionIO(connectingTo: address, limits: limits, events: events, notify: ring) }
    }
}

// MARK: - Turns

extension ConnectionBehavior {
    /// Gives a started actor its first turn, and another whenever its connection needs one.
    static func open(_ actor: ActorRef<Message>) {
        actor.run { (behavior: inout Self, context) in
            let myself = context.myself
            behavior.connection.attach {
                myself.wake { (behavior: inout Self, context) in try behavior.takeTurn(context) }
            }
            try behavior.takeTurn(context)
        }
    }

    /// Reads, calls the behaviour, and writes what it has sent.
    private mutating func takeTurn(_ context: borrowing Context<Message>) throws {
        let connection = connection
        connection.beginTurn()
        let input = connection.io.receive()
        if !connection.io.received.isEmpty {
            let bytes = [UInt8](connection.io.received.bytes)
            connection.io.received.removeAll()
            if !connection.isFinishing { try bytesReceived(bytes, context) }
        }
        switch input {
        case .open: break
        case .ended: try endInput(connection.sendFailure, context)
        // Keep reading after a failed send, because the other side may have sent more before it closed.
        case .failed(let error) where error.operation == .send: connection.loseOutput(error)
        case .failed(let error): try endInput(error, context)
        }
        if connection.endTurn() { context.stop() }
    }

    private mutating func endInput(_ failure: SocketError?, _ context: borrowing Context<Message>) throws {
        guard !connection.hasInputEnded else { return }
        connection.hasInputEnded = true
        if !connection.isFinishing { try inputEnded(failure, context) } else if failure != nil { context.stop() }
    }
}
