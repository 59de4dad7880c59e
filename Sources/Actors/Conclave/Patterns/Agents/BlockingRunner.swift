struct BlockingAction<State: Sendable>: Sendable {
    let state: State
    let run: @Sendable (inout State) throws -> Void
    let reply: Reply<BlockingResult<State>>
}

/// A class, so that the layout of an `AgentAction` does not depend on `State`.
@usableFromInline
final class BlockingResult<State: Sendable>: @unchecked Sendable {
    // SAFETY: the runner no longer uses `sends` when it replies.
    let state: State
    /// The agent releases them, after the state can be read.
    let sends: HeldSends

    init(state: State, sends: HeldSends) {
        self.state = state
        self.sends = sends
    }
}

/// Runs one blocking action at a time on a thread of its own, and returns the state to the agent, which is its parent.
struct BlockingRunner<State: Sendable>: Behavior, BlockingDelegate {
    let rules: AgentRules<State>

    mutating func receive(
        _ action: consuming BlockingAction<State>,
        _ context: borrowing Context<BlockingAction<State>>
    ) {
        let sends = HeldSends()
        do {
            let state = try rules.attempt(action.run, on: action.state, holding: sends)
            action.reply(BlockingResult(state: state, sends: sends))
        } catch {
            action.reply(throwing: error)
        }
    }
}
