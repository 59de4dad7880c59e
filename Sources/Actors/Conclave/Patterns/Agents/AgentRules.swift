/// Which states an agent accepts, what follows an error, and how the state is read.
///
/// ```swift
/// var rules = AgentRules<Int>()
/// rules.validator = { count in if count < 0 { throw OutOfNotes() } }
/// rules.onError = .continue { error, _ in print("refused: \(error)") }
/// let notes = try Agent(2, in: system, name: "notes", rules: rules)
/// ```
public struct AgentRules<State: Sendable>: Sendable {
    /// What happens after an action that throws.
    public var onError: AgentErrorMode<State>

    /// Checks each new state, and throws to refuse it. That counts as an error of the action.
    ///
    /// It also checks the first state, that of a restart, and a repair in the mode `continue`. A refused repair is
    /// reported and changes nothing. With a validator, each action works on a copy of the state.
    public var validator: (@Sendable (State) throws -> Void)?

    /// Gets an action's error and the unchanged state, in either mode. It runs in the agent, and must not block.
    public var errorHandler: (@Sendable (any Error, State) -> Void)?

    /// Whether the state is copied for `Agent.snapshot` after each batch and before an action's sends. True by default.
    ///
    /// With false, actions change a large state in place. The agent copies it for each read, and a second after a
    /// change. During an action and after its trap, `snapshot` returns the last of these copies.
    public var copiesForSnapshots: Bool

    /// All rules have defaults.
    ///
    /// ```swift
    /// let rules = AgentRules<Int>(validator: { if $0 < 0 { throw OutOfStock() } })
    /// let stock = try Agent(10, in: system, rules: rules)
    /// ```
    public init(
        onError: AgentErrorMode<State> = .fail,
        copiesForSnapshots: Bool = true,
        validator: (@Sendable (State) throws -> Void)? = nil,
        errorHandler: (@Sendable (any Error, State) -> Void)? = nil
    ) {
        self.onError = onError
        self.copiesForSnapshots = copiesForSnapshots
        self.validator = validator
        self.errorHandler = errorHandler
    }

    /// Returns the valid state that `action` makes of a copy of `state`.
    func attempt(_ action: (inout State) throws -> Void, on state: State, holding sends: HeldSends) throws -> State {
        try sends.attempt(on: state) { state in
            try action(&state)
            try validator?(state)
        }
    }
}
