/// State that runs the functions sent to it, one at a time, in the order each sender sent them (Clojure's agents).
///
/// ```swift
/// let visits = Agent(0, in: system)
/// visits.send { $0 += 1 }
/// print(try await visits.get())  // 1
/// ```
///
/// **An action that throws changes nothing.** The state stays as it was, and what the action sent to agents is
/// discarded. Such sends are held until the action succeeds. Messages to closed actors are not held, nor are sends from
/// the `started` hook of an actor that the action spawns. `AgentErrorMode` decides what happens after a throw.
///
/// An agent is an actor: a child of its system's root, or of the actor that made it. It lives until `stop`.
public struct Agent<State: Sendable>: Sendable {
    /// Nil if the system had already ended.
    @usableFromInline let ref: ActorRef<AgentAction<State>>?
    @usableFromInline let shared: AgentShared<State>
    private let system: ActorSystem

    /// Makes an agent under the root of `system`, or one that has already ended if the system is shut down.
    @inlinable
    public init(_ state: State, in system: ActorSystem, onError mode: AgentErrorMode<State> = .fail) {
        let recipe = AgentRecipe(state, AgentRules(onError: mode), restart: .temporary, AgentLoop())
        // Without a name, spawning fails only if the system is stopping.
        self.init(try? system.spawn(nil, options: SpawnOptions().forAgent, recipe.behavior), recipe, system)
    }

    /// Makes an agent with a name or with rules, or one that its supervisor restarts.
    ///
    /// - Parameters:
    ///   - state: the initial state, which the validator must accept.
    ///   - system: the agent is a child of its root.
    ///   - name: unique among the root's children.
    ///   - options: if the restart type is not `temporary`, an action that throws in mode `fail` fails the actor. Its
    ///     supervisor restarts it with `state`, and it keeps its queued actions. `OnFailure.resume` also restarts it.
    ///     To keep the state, use the mode `continue`.
    ///   - rules: which states the agent accepts, and what follows an error.
    /// - Throws: `SpawnError`, or the validator's error for `state`.
    @inlinable
    public init(
        _ state: State,
        in system: ActorSystem,
        name: String? = nil,
        options: SpawnOptions = SpawnOptions(),
        rules: AgentRules<State> = AgentRules()
    ) throws {
        try rules.validator?(state)
        let recipe = AgentRecipe(state, rules, restart: options.restart, AgentLoop())
        self.init(try system.spawn(name, options: options.forAgent, recipe.behavior), recipe, system)
    }

    @usableFromInline
    init(_ ref: ActorRef<AgentAction<State>>?, _ recipe: AgentRecipe<State>, _ system: ActorSystem) {
        self.ref = ref
        shared = recipe.shared
        self.system = system
    }
}

extension Context {
    /// Makes an agent as a child of this actor, with the same parameters as `Agent.init`.
    /// - Throws: `SpawnError`, or the validator's error for `state`.
    @inlinable
    public func spawnAgent<State: Sendable>(
        _ state: State,
        name: String? = nil,
        options: SpawnOptions = SpawnOptions(),
        rules: AgentRules<State> = AgentRules()
    ) throws -> Agent<State> {
        try rules.validator?(state)
        let recipe = AgentRecipe(state, rules, restart: options.restart, AgentLoop())
        return Agent(try spawn(name, options: options.forAgent, recipe.behavior), recipe, system)
    }
}

extension SpawnOptions {
    @usableFromInline var forAgent: SpawnOptions {
        var options = self
        // A restart loses the state, so not even a `Supervisor` chooses one by default.
        options.chosenRestart = restart
        // An agent that has thrown cannot continue, because it waits for a restart.
        if let onFailure { options.onFailure = { onFailure($0) == .stop ? .stop : .restart } }
        return options
    }
}

// MARK: - Sending code

extension Agent {
    /// Runs `action`, which must not block, on the state, using one of the system's workers.
    @inlinable
    public func send(_ action: consuming @escaping @Sendable (inout State) -> Void) {
        submit(.run(consume action))  // without `consume`, the function is retained and released
    }

    /// Like `send`, but passes `argument` to the action, so that the action need not capture it.
    ///
    /// ```swift
    /// for count in 1...3 { sum.send(count) { total, count in total += count } }
    /// ```
    ///
    /// In an optimised build, this allocates no memory if the argument is at most 24 bytes and the action is a closure
    /// literal that captures nothing.
    @inlinable @inline(__always)
    public func send<Argument: BitwiseCopyable & Sendable>(
        _ argument: Argument,
        _ action: @escaping @Sendable (inout State, Argument) -> Void
    ) {
        guard let inline = InlineArgument(argument) else { return submit(.run { action(&$0, argument) }) }
        submit(.apply({ action(&$0, $1.value(as: Argument.self)) }, inline))
    }

    /// Runs an action that may throw; see `Agent` for what happens to the state then.
    ///
    /// ```swift
    /// stock.send { count in
    ///     count -= 3
    ///     if count < 0 { throw OutOfStock() }  // undoes the subtraction
    /// }
    /// ```
    ///
    /// The old state is kept until the action succeeds, so the first change copies the storage of a large array.
    public func send(_ action: @escaping @Sendable (inout State) throws -> Void) { submit(.attempt(action)) }

    /// Like `send`, but runs `action` on a thread that may block, while later actions wait in the mailbox.
    ///
    /// ```swift
    /// stock.sendBlocking { count in count = try countRows() }
    /// ```
    ///
    /// `snapshot` returns the old state meanwhile, so the first change copies the storage of a large array.
    public func sendBlocking(_ action: @escaping @Sendable (inout State) throws -> Void) { submit(.block(action)) }

    /// Runs `action`, which must not block, after everything that this sender has sent so far, and returns its result.
    ///
    /// ```swift
    /// let ticket = try await visits.ask { count in
    ///     count += 1
    ///     return count
    /// }
    /// ```
    ///
    /// If the action throws or the validator refuses its state, nothing changes. The caller and the error handler get
    /// the error, and the agent continues in either mode. The action is skipped if the caller gives up before it
    /// begins. Like `get`, it needs no capacity in the mailbox.
    ///
    /// - Throws: that error. `AgentError.failed` if the agent has failed, or `AskError`, like `ActorRef.ask`.
    @inlinable
    public func ask<Value: Sendable, Failure: Error>(
        timeout: Duration = .seconds(5),
        _ action: @escaping @Sendable (inout State) throws(Failure) -> Value
    ) async throws -> Value {
        let asked = AskedAction(to: ref?.cell, canThrow: Failure.self != Never.self) { state in
            let value = try action(&state.assumingMemoryBound(to: State.self).pointee)
            return { Reply<Value>($0)(value) }
        }
        return try await request(.ask(asked), timeout: timeout)
    }

    @inlinable @inline(__always)
    func submit(_ action: consuming AgentAction<State>) {
        if ref == nil { return refuse() }
        if ThreadState.current.pointee.sends.held != nil { return hold(action) }
        ref.unsafelyUnwrapped.send(action)
    }

    /// Sends `action` when the running action has succeeded.
    @usableFromInline
    func hold(_ action: AgentAction<State>) {
        guard let ref else { return refuse() }
        let baggage = ref.cell.packBaggage()
        ThreadState.current.pointee.sends.held?.takeUnretainedValue().hold { ref.send(action, with: baggage) }
    }

    @usableFromInline
    func refuse() {
        system.publishDeadLetter(for: "/\(AgentBehavior<State>.self)", of: AgentAction<State>.self, .ended(.shutdown))
    }
}

// MARK: - Observing

extension Agent {
    /// The state after a recent batch, read without waiting and never in the middle of an action.
    ///
    /// A batch ends when no more actions wait, or at most 16 actions after it has run for 0.5 ms. After `settled` or
    /// `get` returns, the snapshot contains everything they waited for. The same holds for `ask`, unless
    /// `AgentRules.copiesForSnapshots` is false.
    public var snapshot: State { shared.store.snapshot }

    /// The state after everything that this sender has sent so far.
    ///
    /// - Throws: `AskError`, like `ActorRef.ask`. `AgentError.failed` if the agent has failed.
    @inlinable
    public func get(timeout: Duration = .seconds(5)) async throws -> State {
        try await request(.get, timeout: timeout)
    }

    /// Like `get`, but blocks the calling thread. The rules of `ActorRef.askBlocking` apply.
    ///
    /// ```swift
    /// func isSoldOut(_ stock: Agent<Int>) throws -> Bool { try stock.getBlocking() == 0 }
    /// ```
    @available(*, noasync, message: "use get, which does not block the thread")
    public func getBlocking(timeout: Duration = .seconds(5)) throws -> State {
        guard let ref else { throw AskError.noProcess }
        let ask = try BlockingAsk.begin("getBlocking", asking: ref.cell, timeout: timeout)
        shared.submit(.get, ask)
        return NodePool.take(State.self, try ask.wait())
    }

    /// Waits until everything that this sender has sent so far has run.
    ///
    /// ```swift
    /// stock.send { $0 += 1 }
    /// if await stock.settled() { print("the action has run") }
    /// ```
    ///
    /// Returns false if the agent has failed or ended, or if the task is cancelled.
    @discardableResult
    public func settled() async -> Bool {
        let century = Duration.seconds(3_000_000_000)
        do { _ = try await get(timeout: century) } catch { return false }
        return true
    }

    /// Returns the changes of later actions and restarts, in order. The sequence ends when the agent ends.
    ///
    /// ```swift
    /// for await change in stock.changes() { print("from \(change.old) to \(change.new)") }
    /// ```
    ///
    /// While an agent is watched, each action works on a copy of the state.
    ///
    /// - Parameter limit: the maximum number of waiting changes, beyond which the oldest are dropped and counted.
    ///   Unlimited by default.
    public func changes(limit: Int = .max) -> TopicEvents<(old: State, new: State)> {
        shared.watch(ref?.cell).events(limit: limit)
    }

    /// `Value` must be the type of the reply to `kind`.
    @inlinable
    nonisolated(nonsending) func request<Value>(_ kind: AgentRequest.Kind, timeout: Duration) async throws -> Value {
        guard let ref else { throw AskError.noProcess }
        var ask = try AwaitedAsk.begin(asking: ref.cell)
        ask.timeoutBeforeTimer = timeout
        await ask.wait(isSent: false) { shared.submit(kind, $0) }
        return try AwaitedAsk.finish(&ask, as: Value.self)
    }

    /// The error of the last action, if the agent has failed and was not restarted.
    public var failure: (any Error)? { shared.failure }
}

// MARK: - Names

extension Registry {
    /// Gives `agent` a name, under the same rules as an actor.
    ///
    /// ```swift
    /// try system.registry.register("visits", visits)
    /// system.registry.agent("visits", of: Int.self)?.send { $0 += 1 }
    /// ```
    ///
    /// - Throws: `RegistryError.nameTaken` if another actor has the name, `ended` if the agent has ended.
    public func register<State>(_ name: String, _ agent: Agent<State>) throws(RegistryError) {
        guard let ref = agent.ref, !ThreadState.current.isDiscarding else { throw .ended }
        try add(name, ref.cell, isVisible: true, agent: NamedAgent(agent))
    }

    /// Returns the agent with this name, or nil if no agent has it or the type of its state differs.
    @inlinable
    public func agent<State>(_ name: String, of state: State.Type = State.self) -> Agent<State>? {
        (anyAgent(name) as? NamedAgent<State>)?.agent
    }
}

@usableFromInline
final class NamedAgent<State: Sendable>: Sendable {
    @usableFromInline let agent: Agent<State>

    init(_ agent: Agent<State>) { self.agent = agent }
}

// MARK: - After a failure, and the end

extension Agent {
    /// Restarts an agent that has failed.
    ///
    /// ```swift
    /// try await stock.restart(with: 0, discardingHeld: true)
    /// ```
    ///
    /// - Parameters:
    ///   - state: the new state.
    ///   - discardingHeld: whether the waiting actions become dead letters instead of running.
    /// - Throws: `AgentError.notFailed` if the agent has not failed; `AskError` if it has ended; the validator's error.
    public func restart(with state: State, discardingHeld: Bool = false) async throws {
        try shared.rules.validator?(state)
        let _: State = try await request(.restart(state, discardsMail: discardingHeld), timeout: .seconds(5))
    }

    /// Stops the agent permanently, after the actions that wait now.
    ///
    /// ```swift
    /// stock.stop()
    /// _ = try await stock.terminated()
    /// ```
    public func stop() { if !ThreadState.current.isDiscarding { ref?.cell.orderEnd(isFinal: true) } }

    /// Waits until the agent has ended and returns the reason.
    ///
    /// - Throws: `CancellationError` as soon as the calling task is cancelled.
    public func terminated() async throws(CancellationError) -> ExitReason {
        guard let ref else { return .noProcess }
        return try await ref.terminated()
    }
}
