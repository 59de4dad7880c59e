import Conclave
import ConclaveClusterState
import Synchronization

/// An agent whose state survives the loss of a server. It takes registered functions from any server.
///
/// ```swift
/// let library = try cluster.agent(Library.self, key: "city")
/// let isLent = try await library.call(Lend(book: "Emma", reader: "Ann"), requestID: "loan-17")
/// ```
///
/// The agent is the durable actor with this key, and each function is one turn. A function may run more than once, and
/// only one run counts. So it may read a clock, but must change only the state. Its arguments and its result can hold
/// no `ActorRef`. See <doc:DurableAgents>.
public struct DurableAgent<State: DurableAgentState>: Sendable {
    /// Tells the agents of one type of state apart.
    public let key: String

    private let cluster: ActorCluster
    private let actor: ActorKey
    private let agents: DurableRef<State>

    fileprivate init(key: String, in cluster: ActorCluster, hosts: Bool) throws {
        guard !cluster.localStatus.isStopped else { throw ClusterError.stopped }
        actor = try ActorKey(kind: State.kind, key: key)
        let kind = actor.kind
        self.key = key
        self.cluster = cluster
        // `host` and `reference` start an actor at each call, and a program may make an agent for each request.
        if let known = cluster.kinds.withLock({ $0[kind] }), known.type == State.self, known.isHosted || !hosts,
            !known.front.isEnding,
            let front = known.front.reference(of: KeyedMessage<String, DurableAgentCall<State>>.self)
        {
            agents = front
        } else {
            agents = try hosts ? cluster.host(State.self) : cluster.reference(to: State.self)
        }
    }

    /// Runs a function, and returns its result once the new state is committed. If it throws, nothing changes.
    ///
    /// ```swift
    /// if try await library.call(Lend(book: "Emma", reader: "Ann")) { print("lent") }
    /// ```
    ///
    /// After `AskError.timeout` or `outcomeUnknown`, the function may have taken effect. To retry safely, use
    /// ``call(_:requestID:timeout:)``.
    ///
    /// - Throws: the function's error, which is a `RemoteError` unless its type is declared; `ClusterError` with
    ///   `incompatible` if the owner's build lacks the function or one of its arguments; the other errors of an ask in
    ///   ``ActorCluster/host(_:)``.
    public func call<Function: AgentFunction<State>>(_ function: Function, timeout: Duration = .seconds(5))
        async throws -> Function.Output
    {
        try await agents.ask(key, timeout: timeout) { DurableAgentCall(function, reply: $0) }
    }

    /// Like ``call(_:timeout:)``, but all calls with the same `requestID` take effect only once, through any server.
    ///
    /// A retry gets the first result. The id has 1 to 255 bytes, and is kept like that of any durable actor's request.
    /// A function that has thrown or was refused keeps no id, so its retry runs.
    ///
    /// - Throws: also `ClusterError`, with `requestIDReused` if the id was used for another function or other
    ///   arguments, or with `answerLost` if the first result is no longer kept.
    public func call<Function: AgentFunction<State>>(
        _ function: Function,
        requestID: String,
        timeout: Duration = .seconds(5)
    ) async throws -> Function.Output {
        try await agents.ask(key, requestID: requestID, timeout: timeout) { DurableAgentCall(function, reply: $0) }
    }

    /// Sends a function, and returns at once. It runs at most once, before this server's later calls and casts.
    ///
    /// ```swift
    /// library.cast(Lend(book: "Emma", reader: "Ann"))
    /// ```
    ///
    /// This server logs a failure. A crash can lose the function: use a call or ``Turn/cast(_:to:)`` if it must run.
    ///
    /// The function is discarded and logged if this server stops, or beyond the limits of `send` in
    /// <doc:DurableRules>. For backpressure, use a call, or `sendWhenRoom` of the ``DurableRef``.
    public func cast(_ function: some AgentFunction<State>) {
        // An offer comes first, because it also waits for an owner that has lost its key: see `RouteID`.
        guard agents.offer(.to(key, DurableAgentCall(function))) != nil else { return }
        guard ActorHandle(agents).isEnding else { return agents.send(DurableAgentCall(function), to: key) }
        let error = ClusterError(.limit, "it is discarded, because this server or the kind's reference has stopped")
        let type = DurableAgentCall<State>.self
        cluster.local.recordDeadLetter(for: actor.description, of: type, error, isReported: true)
        cluster.registry.failedCasts.log(key: key, of: actor.kind, error)
    }

    /// The committed state, read on this server without a turn. It includes each call that has returned.
    ///
    /// ```swift
    /// let reader = try await library.state().readers["Emma"]
    /// ```
    ///
    /// It does not wait for a function from ``cast(_:)``.
    ///
    /// - Throws: the errors of ``ActorCluster/state(of:key:timeout:)``.
    public func state(timeout: Duration = .seconds(10)) async throws -> State {
        try await cluster.state(of: State.self, key: key, timeout: timeout)
    }

    /// The committed states, beginning with the current one. ``DurableStates`` has the guarantees.
    ///
    /// ```swift
    /// for try await state in library.states() where state.readers.count > 1 { break }
    /// ```
    public func states() -> DurableStates<State> { cluster.states(of: State.self, key: key) }

    /// Waits for a committed state that meets a condition. States may be skipped, so the condition should stay true.
    ///
    /// ```swift
    /// let state = try await library.wait { $0.readers["Emma"] != nil }
    /// print(state.readers)
    /// ```
    ///
    /// - Throws: the errors of ``ActorCluster/wait(for:key:timeout:until:)``.
    @discardableResult
    public func wait(timeout: Duration = .seconds(10), until condition: @escaping @Sendable (State) -> Bool)
        async throws -> State
    {
        try await cluster.wait(for: State.self, key: key, timeout: timeout, until: condition)
    }
}

extension ActorCluster {
    /// Returns the durable agent with this key, and lets this server run agents of its type, as ``host(_:)`` does.
    ///
    /// All servers reach the same agent under a key of 1 to 255 bytes. Its state is the value of `init()` until a
    /// function changes it. Further calls are cheap, for any key.
    ///
    /// - Throws: `ClusterError`, with `invalid` for an invalid key; the errors of ``host(_:)``.
    public func agent<State: DurableAgentState>(_ type: State.Type, key: String) throws -> DurableAgent<State> {
        try DurableAgent(key: key, in: self, hosts: true)
    }

    /// Like ``agent(_:key:)``, but runs no agent on this server. Functions wait while no active server hosts the type.
    ///
    /// ```swift
    /// let library = try cluster.reference(toAgent: Library.self, key: "city")
    /// ```
    public func reference<State: DurableAgentState>(toAgent type: State.Type, key: String) throws -> DurableAgent<State>
    {
        try DurableAgent(key: key, in: self, hosts: false)
    }
}
