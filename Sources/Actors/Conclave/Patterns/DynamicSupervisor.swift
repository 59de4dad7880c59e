/// A supervisor for any number of children of one kind, each made from an argument (OTP's `simple_one_for_one`).
///
/// Each child restarts individually, from its argument. When the supervisor ends, all children stop at the same time.
///
/// ```swift
/// let reviews = try system.spawn("reviews") {
///     DynamicSupervisor(limit: 100) { (account: ActorRef<Account.Message>) in Auditor(account: account) }
/// }
/// let review = try await reviews.start(bob)
/// try await reviews.stop(review)
/// ```
public struct DynamicSupervisor<Argument: Sendable, Child: ActorBehavior>: Behavior {
    /// The supervisor's messages, which you normally send through the methods of its reference.
    public typealias Message = DynamicSupervisorMessage<Argument, Child.Message>

    private let limit: Int
    private let options: SpawnOptions
    private let intensity: RestartIntensity?
    private let autoShutdown: AutoShutdown
    private let make: @Sendable (Argument) throws -> Child
    /// Callers that wait for the end of a child.
    private var stopping: [ActorRef<Child.Message>: [Reply<Void>]] = [:]

    /// Makes a supervisor without children.
    ///
    /// - Parameters:
    ///   - limit: the most children at a time. Further starts fail with `TooManyChildren`. A child counts until it has
    ///     ended permanently, also while it waits to restart.
    ///   - options: used for every child.
    ///   - intensity: how often children may be restarted; nil for that of the supervisor's own `SpawnOptions`. If each
    ///     child has its own budget, a child that exceeds it ends and the others keep running. If the budget is shared,
    ///     or with `autoShutdown`, the supervisor ends with all children.
    ///   - autoShutdown: whether the supervisor ends when its significant children have ended.
    ///   - make: makes a child's behaviour, once for each incarnation.
    public init(
        limit: Int = .max,
        options: SpawnOptions = SpawnOptions(),
        intensity: RestartIntensity? = nil,
        autoShutdown: AutoShutdown = .never,
        _ make: @escaping @Sendable (Argument) throws -> Child
    ) {
        precondition(limit >= 0, "the limit of a dynamic supervisor cannot be negative")
        self.limit = limit
        self.options = options
        self.intensity = intensity
        self.autoShutdown = autoShutdown
        self.make = make
    }

    /// A supervisor may take as long to stop as its children need.
    public static var isSupervisor: Bool { true }

    /// Sets the supervision rules without starting any children.
    public mutating func started(_ context: borrowing Context<Message>) throws {
        try options.validate()
        context.superviseDynamically(intensity: intensity, autoShutdown: autoShutdown)
        if limit < .max { context.call { $0.children.countAllChildren() } }
    }

    /// Starts, stops and lists children.
    public mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message.request {
        case .start(let argument, let name, let reply):
            guard reply.isAwaited else { return }
            do {
                let child = try start(argument, name: name, context)
                // No caller has the child's reference, so none would stop it.
                if !reply.deliver(child) { context.stop(child) }
            } catch {
                reply(throwing: error)
            }
        case .stop(let child, let reply):
            guard child.cell.parent === context.cell else { return reply() }
            if stopping[child] == nil { context.monitor(child) { _ in Message(request: .ended(child)) } }
            stopping[child, default: []].append(reply)
            context.stop(child)
        case .ended(let child): for reply in stopping.removeValue(forKey: child) ?? [] { reply() }
        case .children(let reply):
            reply((context.call { $0.sideTable?.children?.all ?? [] } ?? []).map { ActorRef<Child.Message>($0) })
        }
    }

    private func start(_ argument: Argument, name: String?, _ context: borrowing Context<Message>) throws
        -> ActorRef<Child.Message>
    {
        if context.call({ $0.children.placeCount >= limit }) == true { throw TooManyChildren(limit: limit) }
        return try context.spawn(name, options: options, ArgumentedChild(argument: argument, make: make).behavior)
    }
}

/// A `DynamicSupervisor` has refused a start, because it has as many children as its limit allows.
public struct TooManyChildren: Error, Hashable, CustomStringConvertible {
    /// The supervisor's limit.
    public let limit: Int

    /// A human-readable description.
    public var description: String { "the supervisor has reached its limit of \(limit) children" }
}

extension Context {
    /// Children restart individually and stop simultaneously.
    func superviseDynamically(intensity: RestartIntensity? = nil, autoShutdown: AutoShutdown = .never) {
        supervise(.oneForOne, intensity: intensity, autoShutdown: autoShutdown)
        call { cell in
            cell.children.stopTogether = true
            cell.children.supervision.rules.isDynamic = true
        }
    }
}

/// A request to a `DynamicSupervisor`.
public struct DynamicSupervisorMessage<Argument: Sendable, ChildMessage>: Sendable {
    enum Request: Sendable {
        case start(Argument, name: String?, Reply<ActorRef<ChildMessage>>)
        case stop(ActorRef<ChildMessage>, Reply<Void>)
        case ended(ActorRef<ChildMessage>)
        case children(Reply<[ActorRef<ChildMessage>]>)
    }
    let request: Request

    /// A request for `Context.ask` that starts a child and replies with its reference or its start error.
    public static func start(
        _ argument: Argument,
        name: String? = nil,
        _ reply: Reply<ActorRef<ChildMessage>>
    ) -> Self { Self(request: .start(argument, name: name, reply)) }

    /// Stops a child and replies when it has ended; at once if it is not a child of this supervisor.
    public static func stop(_ child: ActorRef<ChildMessage>, _ reply: Reply<Void>) -> Self {
        Self(request: .stop(child, reply))
    }

    /// Replies with the children in start order, including those waiting to restart.
    public static func children(_ reply: Reply<[ActorRef<ChildMessage>]>) -> Self { Self(request: .children(reply)) }
}

extension ActorRef {
    /// Starts a child of this dynamic supervisor.
    ///
    /// ``DynamicSupervisor`` has an example.
    ///
    /// If the caller times out or is cancelled first, the child is not started, or is stopped again.
    ///
    /// - Parameters:
    ///   - argument: the supervisor makes the child's behaviour from it, also at each restart.
    ///   - name: unique among the supervisor's children.
    ///   - timeout: how long to wait for the start.
    /// - Throws: `SpawnError`, `TooManyChildren`, the error of making or starting the child, or `AskError`.
    @inlinable
    public func start<Argument, ChildMessage>(
        _ argument: Argument,
        name: String? = nil,
        timeout: Duration = .seconds(5)
    ) async throws -> ActorRef<ChildMessage> where Message == DynamicSupervisorMessage<Argument, ChildMessage> {
        try await ask(timeout: timeout) { .start(argument, name: name, $0) }
    }

    /// Permanently stops a child of this dynamic supervisor and waits for it to end.
    ///
    /// ``DynamicSupervisor`` has an example.
    ///
    /// - Parameters:
    ///   - child: the child to stop. It stops even after a timeout.
    ///   - timeout: how long to wait. Nil means 30 s longer than the child's shutdown time, or 30 s if it has none.
    /// - Throws: `AskError`.
    public func stop<Argument, ChildMessage>(
        _ child: ActorRef<ChildMessage>,
        timeout: Duration? = nil
    ) async throws where Message == DynamicSupervisorMessage<Argument, ChildMessage> {
        let shutdownTime: Duration = if case .timeout(let time) = child.cell.shutdown { time } else { .zero }
        try await ask(timeout: timeout ?? shutdownTime + ActorSystem.shutdownTime) { .stop(child, $0) }
    }

    /// Returns this dynamic supervisor's children in start order, including those waiting to restart.
    /// - Throws: `AskError`.
    public func children<Argument, ChildMessage>(
        timeout: Duration = .seconds(5)
    ) async throws -> [ActorRef<ChildMessage>] where Message == DynamicSupervisorMessage<Argument, ChildMessage> {
        try await ask(timeout: timeout) { .children($0) }
    }
}
