public import Synchronization

/// The parts of an agent that its incarnations and its callers share.
@usableFromInline
final class AgentShared<State: Sendable>: Unreflected, @unchecked Sendable {
    // SAFETY: `lock` guards the variables.
    typealias Watchers = Topic<(old: State, new: State)>

    let rules: AgentRules<State>
    /// Whether `topic` is set. Relaxed: an action that is sent after the store sees it.
    @usableFromInline let hasTopic = Atomic(false)
    private let lock = SpinLock()
    private var currentStore: AgentStore<State>
    private var isFirstStoreTaken = false
    private var currentFailure: (any Error)?
    private var topic: Watchers?
    /// The requests whose `RequestSignal` has not been received.
    private var requests = WaitingLine<AgentRequest>()
    /// The child that runs blocking actions. Nil before the first one, and after that child's end.
    private var currentRunner: ActorRef<BlockingAction<State>>?
    /// The hold of the last blocking action.
    private var blocking: AskPromise?
    /// Ends the hold of the failed agent.
    private var wake: Reply<Void>?

    init(_ state: State, _ rules: AgentRules<State>) {
        self.rules = rules
        currentStore = AgentStore(state, copiesEachBatch: rules.copiesForSnapshots)
    }

    /// Avoids recursive release, because the error may own other agents.
    deinit { ThreadState.current.release(currentFailure as Any) { currentFailure = nil } }

    /// Does not use `withLock`, which would look up the metadata of its result.
    var store: AgentStore<State> {
        lock.lock()
        defer { lock.unlock() }
        return currentStore
    }

    var failure: (any Error)? {
        get { lock.withLock { currentFailure } }
        set { lock.withLock { currentFailure = newValue } }
    }

    /// Returns the store for a new incarnation. The first one gets the store that readers already have.
    func takeStore(initialState: State) -> AgentStore<State> {
        let first = lock.withLock { exchange(&isFirstStoreTaken, with: true) ? nil : currentStore }
        return first ?? AgentStore(initialState, copiesEachBatch: rules.copiesForSnapshots)
    }

    /// Returns the previous store.
    func beginIncarnation(with store: AgentStore<State>) -> AgentStore<State> {
        lock.withLock { exchange(&currentStore, with: store) }
    }

    // MARK: Watchers

    @inlinable var isWatched: Bool { hasTopic.load(ordering: .relaxed) && hasWatchers }

    @usableFromInline var hasWatchers: Bool { watchers?.hasSubscribers == true }

    var watchers: Watchers? {
        guard hasTopic.load(ordering: .relaxed) else { return nil }
        lock.lock()
        defer { lock.unlock() }
        return topic
    }

    /// Returns a topic that is finished when `agent` ends.
    func watch(_ agent: ActorCell?) -> Watchers {
        let made = Watchers()
        let existing: Watchers? = lock.withLock {
            if let topic { return topic }
            topic = made
            hasTopic.store(true, ordering: .relaxed)
            return nil
        }
        if let existing { return existing }
        if let agent { CallbackWatch(target: agent) { _ in made.finish() }.begin() } else { made.finish() }
        return made
    }

    // MARK: Blocking actions

    var runner: ActorRef<BlockingAction<State>>? { lock.withLock { currentRunner } }

    func adopt(_ runner: ActorRef<BlockingAction<State>>) {
        lock.withLock { currentRunner = runner }
        // An action that traps never releases its token, and a DOWN would wait behind the hold.
        CallbackWatch(target: runner.cell) { [self] reason in
            let (_, hold) = lock.withLock { (currentRunner.take(), blocking.take()) }
            hold?.end(throwing: AgentError.runnerEnded(reason))
        }.begin()
    }

    func beginBlocking(_ hold: AskPromise) { _ = lock.withLock { exchange(&blocking, with: hold) } }

    // MARK: Requests

    @usableFromInline
    func submit(_ kind: AgentRequest.Kind, _ ask: AskPromise) {
        if ThreadState.current.isDiscarding { return ask.fail(.unanswered) }
        defer { SimulatedEffect.record(.shares) }
        lock.lock()
        if let refusal = refusal(of: kind) {
            lock.unlock()
            ask.end(throwing: refusal)
            return
        }
        let ticket = requests.join(AgentRequest(kind: kind, token: ReplyToken(ask)))
        let wake = wake.take()
        lock.unlock()
        // The mailbox must have the only reference: see `ActorRef.makeRequest`.
        let node = RequestSignal(self, ticket: ticket).makeNode(ThreadState.current)
        if !ask.asked.addSignal(node, ThreadState.current) { ask.asked.refuseAfterEnd(node) }
        if let wake, wake.token.promise.isPending { wake() }
    }

    /// The answer that a request gets at once, because the agent holds its mailbox. The caller holds the lock.
    private func refusal(of kind: AgentRequest.Kind) -> AgentError? {
        switch kind {
        case .get, .ask: wake?.token.promise.isPending == true ? currentFailure.map(AgentError.failed) : nil
        case .restart: blocking?.isPending == true ? .notFailed : nil
        }
    }

    /// Nil if the request was answered ahead of its place.
    func takeRequest(_ ticket: UInt64) -> AgentRequest? { lock.withLock { requests.leave(ticket) } }

    enum StepAfterFailure {
        case answer(AgentRequest)
        /// The oldest request is a restart that discards the actions before its place.
        case discardMail
        case wait
    }

    func takeRequestAfterFailure() -> StepAfterFailure {
        lock.withLock {
            let oldest = requests.places.first?.waiter
            if case .restart(_, discardsMail: true) = oldest?.kind, oldest?.isOpen == true { return .discardMail }
            return requests.popFirst().map(StepAfterFailure.answer) ?? .wait
        }
    }

    /// Calls `reply` when there is a request.
    func awaitRequest(_ reply: Reply<Void>) {
        let waits = lock.withLock {
            if requests.isEmpty { wake = reply }
            return requests.isEmpty
        }
        if !waits { reply() }
    }
}
