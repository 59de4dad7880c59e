struct BlockingAction<State: Sendable>: Sendable {
    var state: State
    /// Identifies the action in the reply.
    let turn: Int
    let run: @Sendable (inout State) throws -> Void
}

/// Runs one blocking action at a time on a thread of its own, and returns the state to the agent.
struct BlockingRunner<State: Sendable>: Behavior {
    let agent: ActorRef<AgentAction<State>>
    private let nested = HeldSends()

    mutating func receive(
        _ message: consuming BlockingAction<State>,
        _ context: borrowing Context<BlockingAction<State>>
    ) {
        do {
            try nested.attempt(message.run, on: &message.state)
            agent.send(.returned(.success(message.state), turn: message.turn))
        } catch {
            agent.send(.returned(.failure(error), turn: message.turn))
        }
    }
}
