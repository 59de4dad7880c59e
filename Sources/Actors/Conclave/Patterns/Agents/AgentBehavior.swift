/// The mailbox loop of agents with this state, specialised in the module that makes the agent.
///
/// Without this loop, the runtime would use unspecialised code, which looks up type metadata for each message.
@usableFromInline
struct AgentLoop<State: Sendable>: Sendable {
    fileprivate let run: @Sendable (RunnableCell) -> BatchEnd

    @inlinable init() { self.init { AgentBehavior<State>.runBatch($0, BatchProbe(isOn: false)) } }
    @usableFromInline init(_ run: @escaping @Sendable (RunnableCell) -> BatchEnd) { self.run = run }
}

/// Makes the behaviour of each incarnation of an agent.
@usableFromInline
struct AgentRecipe<State: Sendable>: Sendable {
    let shared: AgentShared<State>
    @usableFromInline let behavior: @Sendable () -> AgentBehavior<State>

    @usableFromInline
    init(_ state: State, _ mode: AgentErrorMode<State>, restart: RestartType, _ loop: AgentLoop<State>) {
        shared = AgentShared(state)
        behavior = { [shared] in
            AgentBehavior(state: state, shared: shared, loop: loop, mode: mode, isSupervised: restart != .temporary)
        }
    }
}

extension RunnableCell {
    /// False for a new incarnation, which needs attention first: its behaviour may not exist yet.
    var hasBehaviorThatReceives: Bool { header.pointee.isReceiving && !incarnation.pointee.needsAttention }
}

@usableFromInline
struct AgentBehavior<State: Sendable>: Behavior {
    @usableFromInline typealias Message = AgentAction<State>

    fileprivate enum Condition {
        case ready
        /// A blocking action runs on another thread. Later actions wait.
        case blocked
        /// An action threw. Later actions wait until the agent is restarted.
        case failed(any Error)
    }

    @usableFromInline var state: State
    @usableFromInline let shared: AgentShared<State>
    /// Holds the running action's sends to agents. Not shared between incarnations, because an action that hangs may
    /// still use the old buffer.
    @usableFromInline let nested = HeldSends()
    fileprivate let loop: AgentLoop<State>
    fileprivate let mode: AgentErrorMode<State>
    fileprivate let isSupervised: Bool
    fileprivate var condition = Condition.ready
    /// The child that runs blocking actions. Spawned on first use.
    fileprivate var runner: ActorRef<BlockingAction<State>>?
    /// Whether `condition` is ready and nothing is held.
    @usableFromInline var isOpen = false

    /// How many held actions run before yielding to other messages.
    private static var resumedPerTurn: Int { 64 }

    @usableFromInline
    static func runBatch(_ runnable: RunnableCell) -> BatchEnd {
        guard runnable.hasBehaviorThatReceives else { return .needsAttention }
        return runnable.incarnation.behavior(Self.self).pointee.loop.run(runnable)
    }

    @usableFromInline
    mutating func started(_ context: borrowing Context<Message>) {
        shared.published.publish(state)
        openOrResumeLater(context)
    }

    @inlinable
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        if !runIfPlain(message) { try receiveOther(message, context) }
    }

    /// Not inlined: the compiler would then retain and release the function, which costs more than a call.
    @inlinable @inline(never)
    mutating func runIfPlain(_ message: Message) -> Bool {
        guard isOpen else { return false }
        switch message {
        case .run(let action): run(action)
        case .apply(let action, let argument): run { action(&$0, argument) }
        default: return false
        }
        return true
    }

    @inlinable
    mutating func run(_ action: (inout State) -> Void) {
        let thread = ThreadState.current
        let before = thread.pointee.sends.held
        thread.pointee.sends.held = .passUnretained(nested)
        action(&state)
        thread.pointee.sends.held = before
        if !nested.isEmpty { nested.release() }
    }

    /// Publishes only once per batch, because the action after a publication has to copy the state's storage.
    @usableFromInline
    mutating func batchEnded(_ context: borrowing Context<Message>) { shared.published.publish(state) }

    // MARK: The slow path

    @usableFromInline
    mutating func receiveOther(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .restart(let state, let discardingHeld, let reply):
            guard case .failed = condition else { return reply(.failure(.notFailed)) }
            // Each action is destroyed as actor code, so that a deinitialiser that hangs has a deadline.
            while discardingHeld, nextHeld(context) != nil {}
            self.state = state
            shared.published.publish(state)
            shared.failure.publish(nil)
            reply(.success(()))
            // The held actions must run on a worker. This handler may be on the asking task's thread.
            condition = .ready
            openOrResumeLater(context)
        case .returned(let result, let turn):
            // Ignores an action of an earlier incarnation.
            guard case .blocked = condition, turn == context.call({ _ in shared.turn }) else { return }
            switch result {
            case .success(let state): self.state = state
            case .failure(let error): try fail(error, context)
            }
            if case .blocked = condition { try resume(context) }
        case .runnerEnded(let reason):
            runner = nil
            guard case .blocked = condition else { return }
            try fail(AgentError.runnerEnded(reason), context)
            if case .blocked = condition { try resume(context) }
        case .resume:
            if case .ready = condition { try resume(context) }
        case let action: if isOpen { try perform(action, context) } else { hold(action, context) }
        }
    }

    /// Requires that no earlier action is held.
    private mutating func perform(_ action: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume action {
        case .run(let action): run(action)
        case .apply(let action, let argument): run { action(&$0, argument) }
        case .attempt(let action):
            do { try nested.attempt(action, on: &state) } catch { try fail(error, context) }
        case .block(let action): try block(action, context)
        case .get(let reply):
            shared.published.publish(state)
            reply(.success(state))
        case .settled(let reply):
            // Publish before replying, so that the asker finds its changes in the snapshot.
            shared.published.publish(state)
            reply(true)
        case .restart, .returned, .runnerEnded, .resume: preconditionFailure("an agent's order does not wait")
        }
    }

    private mutating func hold(_ action: Message, _ context: borrowing Context<Message>) {
        if case .failed(let error) = condition, action.answer(.failed(error)) { return }
        context.call { _ in shared.hold(action, for: context.cell) }
    }

    private func nextHeld(_ context: borrowing Context<Message>) -> Message? {
        context.call { _ in shared.held.popFirst() } ?? nil
    }

    private mutating func resume(_ context: borrowing Context<Message>) throws {
        condition = .ready
        for _ in 0..<Self.resumedPerTurn {
            guard case .ready = condition, let action = nextHeld(context) else { break }
            try perform(action, context)
        }
        if case .ready = condition { openOrResumeLater(context) }
    }

    private mutating func openOrResumeLater(_ context: borrowing Context<Message>) {
        isOpen = context.call { _ in shared.held.isEmpty } ?? true
        if !isOpen { context.myself.send(.resume) }
    }

    private mutating func fail(_ error: any Error, _ context: borrowing Context<Message>) throws {
        if ThreadState.current.isDiscarding { throw error }  // the next incarnation owns `shared`
        if case .continue(let handler) = mode { return handler(error, &state) }
        if isSupervised { throw error }
        condition = .failed(error)
        isOpen = false
        // Publish the state first, so that a reader that sees the failure also sees all earlier changes.
        shared.published.publish(state)
        shared.failure.publish(error)
        context.system.publishFailure(of: context.myself.cell, error)
        // Held actions may include asks, which must not wait for a failed agent.
        context.call { _ in
            var actions: Ring<Message> = Ring()
            while let action = shared.held.popFirst() {
                if !action.answer(.failed(error)) { actions.append(action) }
            }
            shared.held = actions
        }
    }

    // MARK: Blocking

    private mutating func block(
        _ action: @escaping @Sendable (inout State) throws -> Void,
        _ context: borrowing Context<Message>
    ) throws {
        let runner = try self.runner ?? startRunner(context)
        condition = .blocked
        isOpen = false
        // Publishes finished actions now, because a blocking action may take long.
        shared.published.publish(state)
        let turn = context.call { _ in
            shared.turn += 1
            return shared.turn
        }
        if let turn { runner.send(BlockingAction(state: state, turn: turn, run: action)) }
    }

    private mutating func startRunner(_ context: borrowing Context<Message>) throws -> ActorRef<BlockingAction<State>> {
        let agent = context.myself
        let runner = try context.spawn("blocking", options: SpawnOptions(runsOn: .ownThread)) {
            BlockingRunner(agent: agent)
        }
        context.monitor(runner) { .runnerEnded($0) }
        self.runner = runner
        return runner
    }
}

extension AgentAction {
    /// Replies with an error. Returns false if this is not an ask.
    fileprivate func answer(_ error: AgentError) -> Bool {
        switch self {
        case .get(let reply): reply(.failure(error))
        case .settled(let reply): reply(false)
        default: return false
        }
        return true
    }
}
