/// A function over the state of a ``RemoteAgent``, which can travel to another server.
///
/// A closure cannot travel, but a name and arguments can. The arguments are the type's properties. The code is that of
/// the agent's own build.
public protocol AgentFunction<State>: Codable, Sendable {
    /// The state that the function reads or changes.
    associatedtype State: RemoteAgentState
    /// The result. A function without one returns `Done()`.
    associatedtype Output: Codable & Sendable
    /// What the function throws. The compiler infers it.
    associatedtype Failure: Error = Never

    /// Identifies the function in all builds. Unique among the functions of `State`.
    static var name: String { get }

    /// Runs on the agent, and must not block. If it throws, the state stays as it was.
    ///
    /// For a function that can throw, the agent keeps the old state. Its first change therefore copies a large array.
    func callAsFunction(_ state: inout State) throws(Failure) -> Output
}

/// The state of a ``RemoteAgent``, with the functions that it takes.
public protocol RemoteAgentState: Sendable {
    /// The registered functions. Builds may differ in them.
    static var functions: [any AgentFunction<Self>.Type] { get }
}
