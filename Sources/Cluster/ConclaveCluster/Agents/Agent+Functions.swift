public import Conclave

// No name travels, so a local agent also runs a function that its state has not registered.
extension Agent where State: RemoteAgentState {
    /// Runs a function like `ask`, and returns its result. If the function throws, nothing changes.
    ///
    /// ```swift
    /// let local = Agent(Library(), in: system)
    /// let isLentHere = try await local.call(Lend(book: "Emma", reader: "Ann"))
    /// ```
    ///
    /// - Throws: the function's error, or the other errors of `ask`.
    public func call<Function: AgentFunction<State>>(_ function: Function, timeout: Duration = .seconds(5))
        async throws -> Function.Output
    {
        try await ask(timeout: timeout) { (state: inout State) throws(Function.Failure) in try function(&state) }
    }

    /// Sends a function like `send`, and returns at once.
    ///
    /// ```swift
    /// local.cast(Lend(book: "Emma", reader: "Ann"))
    /// ```
    public func cast<Function: AgentFunction<State>>(_ function: Function) where Function.Failure == Never {
        send { (state: inout State) in _ = function(&state) }
    }

    /// Sends a function that may throw. If it throws, the state is unchanged, and the agent's `AgentErrorMode` applies.
    public func cast<Function: AgentFunction<State>>(_ function: Function) {
        send { (state: inout State) throws in _ = try function(&state) }
    }
}
