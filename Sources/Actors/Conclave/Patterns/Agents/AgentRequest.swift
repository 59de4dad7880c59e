/// An ask of an agent. Unlike an action, it is answered even if the agent has failed or its mailbox is full.
///
/// Not generic, because a queue of generic values looks up metadata at each step.
@usableFromInline
final class AgentRequest: Sendable {
    @usableFromInline
    enum Kind: Sendable {
        case get
        case ask(AskedAction)
        /// With a value of the agent's `State`.
        case restart(any Sendable, discardsMail: Bool)
    }

    let kind: Kind
    /// Each kind replies with its own type.
    let token: ReplyToken

    init(kind: Kind, token: ReplyToken) {
        self.kind = kind
        self.token = token
    }

    var isOpen: Bool { token.promise.isPending }

    func fail(_ error: any Error) { Reply<Void>(token)(throwing: error) }
}

/// The action of `Agent.ask`, without the types of the state and the result.
@usableFromInline
final class AskedAction: Sendable {
    /// Replies with the result.
    @usableFromInline typealias Answer = (ReplyToken) -> Void

    /// SAFETY: gets the address of the agent's state.
    private let run: @Sendable (UnsafeMutableRawPointer) throws -> Answer
    let canThrow: Bool
    let baggage: Baggage?

    @usableFromInline
    init(to agent: ActorCell?, canThrow: Bool, _ run: @escaping @Sendable (UnsafeMutableRawPointer) throws -> Answer) {
        self.run = run
        self.canThrow = canThrow
        baggage = agent?.packBaggage()
    }

    func callAsFunction<State>(_ state: inout State) throws -> Answer {
        try withUnsafeMutablePointer(to: &state) { try run($0) }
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
