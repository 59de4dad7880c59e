/// An ask of an agent. Unlike an action, it is answered even if the agent has failed or its mailbox is full.
struct AgentRequest<State: Sendable>: Sendable {
    enum Kind {
        case get
        case ask(AskedAction<State>)
        case restart(State, discardsMail: Bool)
    }

    let kind: Kind
    /// An `AskedAction` replies to the same ask with its own type.
    let reply: Reply<State>

    var isOpen: Bool { reply.token.promise.isPending }
}

/// The action of `Agent.ask`, without the type of its result.
struct AskedAction<State: Sendable>: Sendable {
    /// Replies with the result.
    typealias Answer = (AskPromise) -> Void

    let run: @Sendable (inout State) throws -> Answer
    let canThrow: Bool
    let baggage: Baggage?

    init<Value: Sendable, Failure: Error>(
        _ action: @escaping @Sendable (inout State) throws(Failure) -> Value,
        baggage: Baggage?
    ) {
        run = { state in
            let value = try action(&state)
            return { Reply<Value>($0)(value) }
        }
        canThrow = Failure.self != Never.self
        self.baggage = baggage
    }
}

/// The place of a request among the actions. `AgentShared` has the request, so that a failed agent can reach it.
final class RequestSignal<State: Sendable>: Signal {
    private let shared: AgentShared<State>
    private let ticket: UInt64

    init(_ shared: AgentShared<State>, ticket: UInt64) {
        self.shared = shared
        self.ticket = ticket
    }

    /// If the signal was discarded, this fails the ask.
    deinit { _ = shared.takeRequest(ticket) }

    override var isCode: Bool { true }

    override func discard() -> Bool { shared.takeRequest(ticket) != nil }

    override func run(on behavior: UnsafeMutableRawPointer, _ incarnation: IncarnationPointer) {
        guard let request = shared.takeRequest(ticket) else { return }
        incarnation.behavior(AgentBehavior<State>.self).pointee.answer(request, Context(incarnation))
    }
}
