/// An actor that only supervises: it starts its children in order, restarts them, and stops them in reverse.
///
/// ```swift
/// try system.spawn("bank") {
///     Supervisor(strategy: .oneForAll) { context in
///         try context.spawn("cash") { Account() }
///         try context.spawn("fees") { Account() }
///     }
/// }
/// ```
///
/// Its children are `transient` unless their options say otherwise, so it restarts those that fail.
/// If a child fails to start, the children before it are stopped and the supervisor's own start fails.
public struct Supervisor: Behavior {
    /// A supervisor takes no messages.
    public typealias Message = Never

    private let strategy: SupervisionStrategy
    private let intensity: RestartIntensity?
    private let autoShutdown: AutoShutdown
    private let startChildren: (borrowing Context<Never>) throws -> Void

    /// Makes a supervisor that calls `startChildren` after passing the other parameters to `Context.supervise`.
    public init(
        strategy: SupervisionStrategy = .oneForOne,
        intensity: RestartIntensity? = nil,
        autoShutdown: AutoShutdown = .never,
        _ startChildren: @escaping (borrowing Context<Never>) throws -> Void
    ) {
        self.strategy = strategy
        self.intensity = intensity
        self.autoShutdown = autoShutdown
        self.startChildren = startChildren
    }

    /// A supervisor may take as long to stop as its children need.
    public static var isSupervisor: Bool { true }

    /// Starts the children, in order.
    public mutating func started(_ context: borrowing Context<Never>) throws {
        context.supervise(strategy, intensity: intensity, autoShutdown: autoShutdown)
        try startChildren(context)
    }

    /// Never called, because there are no messages.
    public mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}
}

extension ActorSystem {
    /// Starts a supervisor and returns it with what `startChildren` returns, such as the references to its children.
    ///
    /// ```swift
    /// let (_, exchange) = try system.spawnSupervisor("exchange", strategy: .restForOne) { context in
    ///     let rates = try context.spawn("rates") { Rates() }
    ///     let desk = try context.spawn("desk") { Desk(rates: rates) }
    ///     return (rates: rates, desk: desk)
    /// }
    /// ```
    ///
    /// The supervisor is never restarted, so the references stay valid until the children end for good.
    ///
    /// - Parameters:
    ///   - name: unique among the root's children.
    ///   - strategy: which children are restarted when one has failed.
    ///   - intensity: how often that may happen; nil for the default. One more failure ends the supervisor and its
    ///     children, and `run` throws.
    ///   - autoShutdown: whether the supervisor ends when its significant children have ended.
    ///   - startChildren: spawns the children with the context that it gets.
    /// - Throws: `SpawnError`, or what `startChildren` throws. The children that have started are then stopped.
    ///   They may still run, and have their names, when this call throws.
    public func spawnSupervisor<Children: Sendable>(
        _ name: String? = nil,
        strategy: SupervisionStrategy = .oneForOne,
        intensity: RestartIntensity? = nil,
        autoShutdown: AutoShutdown = .never,
        _ startChildren: @escaping @Sendable (borrowing Context<Never>) throws -> Children
    ) throws -> (supervisor: ActorRef<Never>, children: Children) {
        let started = Guarded<Children?>(nil)
        let supervisor = try spawn(name) {
            Supervisor(strategy: strategy, intensity: intensity, autoShutdown: autoShutdown) { context in
                let children = try startChildren(context)
                started.withLock { $0 = children }
            }
        }
        guard let children = started.withLock({ $0 }) else { preconditionFailure("a supervisor has not started") }
        return (supervisor, children)
    }
}
