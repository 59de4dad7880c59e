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
    init(_ state: State, _ rules: AgentRules<State>, restart: RestartType, _ loop: AgentLoop<State>) {
        shared = AgentShared(state, rules)
        behavior = { [shared] in
            AgentBehavior(state: state, shared: shared, loop: loop, isSupervised: restart != .temporary)
        }
    }
}

extension RunnableCell {
    /// False for a new incarnation, which needs attention first: its behaviour may not exist yet.
    var hasBehaviorThatReceives: Bool { header.pointee.isReceiving && !incarnation.pointee.needsAttention }
}

/// Runs actions. It holds its mailbox during a blocking action and after a failure, so actions wait nowhere else.
@usableFromInline
struct AgentBehavior<State: Sendable>: Behavior {
    @usableFromInline typealias Message = AgentAction<State>

    @usableFromInline let store: AgentStore<State>
    @usableFromInline let shared: AgentShared<State>
    private let loop: AgentLoop<State>
    private let isSupervised: Bool
    /// A failed agent receives actions only to discard them, until it reaches the restart that has asked for that.
    private var hasFailed = false { didSet { updateRunsInPlace() } }
    /// Whether an action that cannot throw needs no copy of the state, unless the agent is watched.
    @usableFromInline var runsInPlace = false
    /// Whether a timer will send `renewCopy`.
    private var isRenewalPlanned = false

    fileprivate init(state: State, shared: AgentShared<State>, loop: AgentLoop<State>, isSupervised: Bool) {
        store = shared.takeStore(initialState: state)
        self.shared = shared
        self.loop = loop
        self.isSupervised = isSupervised
        updateRunsInPlace()
    }

    private mutating func updateRunsInPlace() { runsInPlace = !hasFailed && shared.rules.validator == nil }

    @usableFromInline
    static func runBatch(_ runnable: RunnableCell) -> BatchEnd {
        guard runnable.hasBehaviorThatReceives else { return .needsAttention }
        return runnable.incarnation.behavior(Self.self).pointee.loop.run(runnable)
    }

    @usableFromInline
    mutating func started(_ context: borrowing Context<Message>) {
        guard let old = context.call({ _ in shared.beginIncarnation(with: store) }) else { return }
        shared.watchers?.publish((old.lastCopy, store.state))
    }

    @inlinable
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        if !runIfPlain(message) { try receiveOther(message, context) }
    }

    /// Not inlined: the compiler would then retain and release the function, which costs more than a call.
    @inlinable @inline(never)
    mutating func runIfPlain(_ message: Message) -> Bool {
        guard runsInPlace, !shared.isWatched else { return false }
        switch message {
        case .run(let action): store.change(action)
        case .apply(let action, let argument): store.change { action(&$0, argument) }
        default: return false
        }
        return true
    }

    @usableFromInline
    mutating func batchEnded(_ context: borrowing Context<Message>) {
        if store.copiesEachBatch { return store.publish() }
        guard !isRenewalPlanned, store.isCopyOutdated else { return }
        isRenewalPlanned = true
        context.after(.seconds(1), send: .renewCopy)
    }

    @usableFromInline
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { store.publish() }

    // MARK: Actions on a copy

    @usableFromInline
    mutating func receiveOther(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .wake: awaitRestart(context)
        case .renewCopy:
            isRenewalPlanned = false
            store.publish()
        case _ where hasFailed: context.cell.publishDeadLetter(sender: nil, .recipientRestarted)
        case .run(let action): try attempt(action, context)
        case .apply(let action, let argument): try attempt({ action(&$0, argument) }, context)
        case .attempt(let action): try attempt(action, context)
        case .block(let action): try block(action, context)
        case .returned(.success(let result)): commit(result.state, result.sends)
        case .returned(.failure(let error)): try fail(error, context)
        }
    }

    private mutating func attempt(_ action: (inout State) throws -> Void, _ context: borrowing Context<Message>) throws
    {
        do {
            commit(try shared.rules.attempt(action, on: store.state, holding: store.sends), store.sends)
        } catch {
            try fail(error, context)
        }
    }

    /// The state can be read before watchers or other agents learn of it.
    private func commit(_ state: State, _ sends: HeldSends? = nil) {
        let old = store.state
        store.publish(state)
        shared.watchers?.publish((old, state))
        sends?.release()
    }

    private mutating func block(
        _ action: @escaping @Sendable (inout State) throws -> Void,
        _ context: borrowing Context<Message>
    ) throws {
        let runner = try shared.runner ?? startRunner(context)
        store.publish()
        let reply = context.holdMailbox { .returned($0) }
        context.call { _ in shared.beginBlocking(reply.token.promise) }
        runner.send(BlockingAction(state: store.state, run: action, reply: reply))
    }

    private mutating func startRunner(_ context: borrowing Context<Message>) throws -> ActorRef<BlockingAction<State>> {
        let runner = try context.spawn("blocking", options: SpawnOptions(runsOn: .ownThread)) { [shared] in
            BlockingRunner(rules: shared.rules)
        }
        context.call { _ in shared.adopt(runner) }
        return runner
    }

    // MARK: Failures and requests

    private mutating func fail(_ error: any Error, _ context: borrowing Context<Message>) throws {
        if ThreadState.current.isDiscarding { throw error }
        store.publish()
        if case .continue(let handler) = shared.rules.onError { return repair(after: error, handler, context) }
        if !isSupervised { setFailure(error, context) }
        shared.rules.errorHandler?(error, store.state)
        if isSupervised { throw error }
        context.system.publishFailure(of: context.cell, error)
        awaitRestart(context)
    }

    private func repair(
        after error: any Error,
        _ handler: (any Error, inout State) -> Void,
        _ context: borrowing Context<Message>
    ) {
        shared.rules.errorHandler?(error, store.state)
        do {
            commit(
                try shared.rules.attempt({ handler(error, &$0) }, on: store.state, holding: store.sends),
                store.sends
            )
        } catch {
            context.system.publishFailure(of: context.cell, error)
        }
    }

    private mutating func setFailure(_ error: (any Error)?, _ context: borrowing Context<Message>) {
        // Kept until the end, so that no lock is held when it is released.
        let earlier = shared.failure
        defer { withExtendedLifetime(earlier) {} }
        hasFailed = error != nil
        context.call { cell in
            cell.ensureSideTable().agentFailure = error
            shared.failure = error
        }
    }

    /// Answers the open requests up to the first restart. Without one, holds the mailbox or, if told to stop, stops.
    private mutating func awaitRestart(_ context: borrowing Context<Message>) {
        while hasFailed, !ThreadState.current.isDiscarding {
            switch shared.takeRequestAfterFailure() {
            case .answer(let request): if request.isOpen { answer(request, context) }
            case .discardMail: return
            case .wait:
                context.call { if $0.life.isEndOrdered { $0.requestEnd(.shutdown) } }
                return shared.awaitRequest(context.holdMailbox { _ in .wake })
            }
        }
    }

    mutating func answer(_ request: AgentRequest, _ context: borrowing Context<Message>) {
        switch (request.kind, hasFailed ? shared.failure : nil) {
        case (.get, let error?), (.ask, let error?): return request.fail(AgentError.failed(error))
        case (.restart, nil): return request.fail(AgentError.notFailed)
        case (.get, nil): store.publish()
        case (.ask(let action), nil): return answer(request, with: action)
        case (.restart(let state, _), .some):
            commit(state as! State)
            setFailure(nil, context)
        }
        Reply(request.token)(store.state)
    }

    private func answer(_ request: AgentRequest, with action: AskedAction) {
        guard request.token.promise.isWanted else { return }
        do { try action.baggage.bind { try run(action)(request.token) } } catch {
            request.fail(error)
        }
    }

    /// When this returns, the action's state can be read, and its sends are released.
    private func run(_ action: AskedAction) throws -> AskedAction.Answer {
        var answer: AskedAction.Answer = { _ in }
        if runsInPlace, !shared.isWatched, !action.canThrow {
            try store.change { answer = try action(&$0) }
            if store.copiesEachBatch { store.publish() }
            return answer
        }
        do {
            let state = try shared.rules.attempt(
                { answer = try action(&$0) },
                on: store.state,
                holding: store.sends
            )
            commit(state, store.sends)
        } catch {
            store.publish()
            if !ThreadState.current.isDiscarding { shared.rules.errorHandler?(error, store.state) }
            throw error
        }
        return answer
    }
}
