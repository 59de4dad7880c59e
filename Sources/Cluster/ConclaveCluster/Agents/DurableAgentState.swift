/// The state of a ``DurableAgent``, with the functions that it takes.
///
/// ```swift
/// struct Library: DurableAgentState {
///     static let kind = "library"
///     static let functions: [any AgentFunction<Library>.Type] = [Lend.self]
///     var readers: [String: String] = [:]
/// }
/// ```
///
/// It is a ``DurableBehavior`` whose handler runs those functions. So `init()` gives the initial state, the rules for
/// changing its fields are the same, and everything that takes a durable actor's type takes this one.
///
/// Within the type, the name `Message` means ``DurableAgentCall``. Give a type of your own another name.
public protocol DurableAgentState: RemoteAgentState, DurableBehavior where Message == DurableAgentCall<Self> {}

extension DurableAgentState {
    /// Runs the function, and replies with its result.
    public mutating func receive(_ message: consuming DurableAgentCall<Self>, _ turn: inout Turn<Self>) throws {
        try message.body.run(on: &self)
    }
}

extension Turn {
    /// Sends a function to the ``DurableAgent`` with this key. It takes effect exactly once, like ``send(_:to:key:)``.
    ///
    /// ```swift
    /// try turn.cast(Lend(book: "Persuasion", reader: turn.key), to: "city")
    /// ```
    ///
    /// If the function throws, or the agent's build cannot read it, it is set aside after five attempts. Until then,
    /// later stored casts for that key wait behind it.
    ///
    /// - Throws: the errors of ``send(_:to:key:)``.
    public mutating func cast<Function: AgentFunction>(_ function: Function, to key: String) throws
    where Function.State: DurableAgentState {
        try send(DurableAgentCall(function), to: Function.State.self, key: key)
    }
}
