public import Conclave

extension ActorSystem {
    /// Connects to `address` and starts an actor that serves the connection, below the system's root.
    ///
    /// ```swift
    /// let client = try system.connect(to: .loopback(port: 7400)) { Client(connection: $0) }
    /// client.send([1])
    /// ```
    ///
    /// Returns at once. The actor may send before it is connected; the bytes wait. If the attempt fails,
    /// ``ConnectionBehavior/inputEnded(_:_:)`` is called, and by default fails the actor. The kernel may take minutes
    /// to notice that a machine does not answer.
    ///
    /// - Parameters:
    ///   - address: where a server listens.
    ///   - outputLimitBytes: ``Connection/send(_:)`` throws while this many bytes are unsent.
    ///   - makeActor: makes the behaviour. The actor is not restarted. To reconnect, call this method again.
    /// - Throws: `SocketError` if the attempt fails at once, for example without file descriptors, or what spawning
    ///   throws.
    @discardableResult
    public func connect<Connecting: ConnectionActorBehavior>(
        to address: SocketAddress,
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        makeActor: @escaping @Sendable (Connection) throws -> Connecting
    ) throws -> ActorRef<Connecting.Message> {
        try spawn { try makeActor(Connecting.connect(to: address, outputLimitBytes)) }
    }

    /// Starts an actor below the system's root that connects to `host`, and connects again at each restart.
    ///
    /// ```swift
    /// var options = SpawnOptions(restart: .permanent, backoff: RestartBackoff(.milliseconds(100), upTo: .seconds(10)))
    /// options.restartsWithoutLimit = true
    /// try system.connect(toHost: HostAddress("localhost:\(port)"), options: options) {
    ///     Subscriber(connection: $0, deliver: deliver)
    /// }
    /// ```
    ///
    /// Returns at once. The actor may send before it is connected; the bytes wait. If the attempt fails or times out,
    /// ``ConnectionBehavior/inputEnded(_:_:)`` gets the error.
    ///
    /// - Parameters:
    ///   - host: where a server listens. Each start looks up the name, and tries its addresses one after another.
    ///   - timeout: for the lookup and all addresses together.
    ///   - outputLimitBytes: ``Connection/send(_:)`` throws while this many bytes are unsent.
    ///   - name: the actor's name, unique among its siblings.
    ///   - options: how the actor is restarted and stopped.
    ///   - makeActor: makes the behaviour, once for each connection.
    /// - Throws: what spawning throws, or `SocketError` if the system cannot watch sockets.
    @discardableResult
    public func connect<Connecting: ConnectionActorBehavior>(
        toHost host: HostAddress,
        timeout: Duration = .seconds(10),
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        name: String? = nil,
        options: SpawnOptions = SpawnOptions(),
        makeActor: @escaping @Sendable (Connection) throws -> Connecting
    ) throws -> ActorRef<Connecting.Message> {
        try spawn(name, options: options) { try makeActor(Connecting.connect(to: host, timeout, outputLimitBytes)) }
    }
}

extension Context {
    /// Connects to `address` and starts a child that serves the connection.
    ///
    /// Like `connect` of `ActorSystem`, but the child ends with this actor.
    @discardableResult
    public func connect<Connecting: ConnectionActorBehavior>(
        to address: SocketAddress,
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        makeActor: @escaping @Sendable (Connection) throws -> Connecting
    ) throws -> ActorRef<Connecting.Message> {
        try spawn(options: SpawnOptions(restart: .temporary)) {
            try makeActor(Connecting.connect(to: address, outputLimitBytes))
        }
    }

    /// Starts a child that connects to `host`, and connects again at each restart.
    ///
    /// ```swift
    /// let child = try context.connect(toHost: target) { Relay(connection: $0, other: myself) }
    /// ```
    ///
    /// Like `connect` of `ActorSystem`, but this actor supervises the child.
    @discardableResult
    public func connect<Connecting: ConnectionActorBehavior>(
        toHost host: HostAddress,
        timeout: Duration = .seconds(10),
        outputLimitBytes: Int = Connection.defaultOutputLimitBytes,
        name: String? = nil,
        options: SpawnOptions = SpawnOptions(),
        makeActor: @escaping @Sendable (Connection) throws -> Connecting
    ) throws -> ActorRef<Connecting.Message> {
        try spawn(name, options: options) { try makeActor(Connecting.connect(to: host, timeout, outputLimitBytes)) }
    }
}

extension ConnectionActorBehavior {
    fileprivate static func connect(to address: SocketAddress, _ outputLimitBytes: Int) throws -> Connection {
        let limits = ConnectionLimits(outputBytes: outputLimitBytes)
        return try makeConnection { owner in
            let events = try owner.system.socketEvents()
            return ConnectionDriver(try Dialer(to: address, limits, events, owner), limits, events, owner)
        }
    }

    static func connect(
        to host: HostAddress,
        _ timeout: Duration,
        _ outputLimitBytes: Int,
        resolver: any Resolver = LimitedResolver.shared,
        events: (any SocketEvents)? = nil
    ) throws -> Connection {
        let limits = ConnectionLimits(outputBytes: outputLimitBytes)
        return try makeConnection { owner in
            let events = try events ?? owner.system.socketEvents()
            let resolver: any Resolver = events as? any SimulatedKernel ?? resolver
            let dialer = Dialer(to: host, timeout: timeout, resolver: resolver, limits, events, owner)
            return ConnectionDriver(dialer, limits, events, owner)
        }
    }
}
