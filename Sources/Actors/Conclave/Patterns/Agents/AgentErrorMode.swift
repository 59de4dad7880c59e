/// What an agent does after an action that throws.
///
/// ```swift
/// var rules = AgentRules<Int>()
/// rules.validator = { count in if count < 0 { throw OutOfNotes() } }
/// rules.onError = .continue { error, _ in print("refused: \(error)") }
/// ```
public enum AgentErrorMode<State: Sendable>: Sendable {
    /// The agent runs no more actions until `restart` is called.
    ///
    /// Unless its restart type is `temporary`, the actor fails instead and is restarted with its initial state.
    case fail
    /// Calls the handler, which may repair the state, and continues with the next action.
    case `continue`(@Sendable (any Error, inout State) -> Void)
}

/// Why an agent rejected a request or failed.
public enum AgentError: Error {
    /// An action threw this error, and the agent has not been restarted.
    case failed(any Error)
    /// The agent has not failed, so it cannot be restarted.
    case notFailed
    /// The actor that runs blocking actions ended while running one.
    case runnerEnded(ExitReason)
}

extension AgentError: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .failed(let error): "the agent has failed: \(error)"
        case .notFailed: "the agent has not failed"
        case .runnerEnded(let reason): "the actor that ran the blocking action ended: \(reason)"
        }
    }
}
