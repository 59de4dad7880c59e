@usableFromInline
enum AgentAction<State: Sendable>: Sendable {
    case run(@Sendable (inout State) -> Void)
    case attempt(@Sendable (inout State) throws -> Void)
    case block(@Sendable (inout State) throws -> Void)
    case get(Reply<Result<State, AgentError>>)
    case settled(Reply<Bool>)
    case restart(State, discardingHeld: Bool, Reply<Result<Void, AgentError>>)
    /// The blocking action with this number has ended.
    case returned(Result<State, any Error>, turn: Int)
    case runnerEnded(ExitReason)
    /// Run more of the held actions.
    case resume

    /// Whether this message is held while the agent cannot run actions.
    var isHeld: Bool {
        switch self {
        case .run, .attempt, .block, .get, .settled: true
        case .restart, .returned, .runnerEnded, .resume: false
        }
    }
}
