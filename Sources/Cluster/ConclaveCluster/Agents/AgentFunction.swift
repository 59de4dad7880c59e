import ConclaveRemote
import ConclaveText

/// A function over an agent's state, which can travel to another server.
///
/// ```swift
/// struct Lend: AgentFunction {
///     static let name = "lend"
///     let book: String, reader: String
///
///     func callAsFunction(_ library: inout Library) -> Bool {
///         guard library.readers[book] == nil else { return false }
///         library.readers[book] = reader
///         return true
///     }
/// }
/// ```
///
/// A closure cannot travel, but a name and arguments can. The arguments are the type's properties. The code is that of
/// the agent's own build. A ``DurableAgent``, a ``RemoteAgent`` and a local `Agent` take the same functions.
///
/// A build refuses and logs a function that it has not registered, or that has an argument which it does not know. An
/// argument that is nil does not count, so make a new argument optional. If your own `init(from:)` catches an
/// argument's error, as with `try?`, the function is not refused, and runs with the value that you chose.
public protocol AgentFunction<State>: Codable, Sendable {
    /// The state that the function reads or changes.
    associatedtype State: RemoteAgentState
    /// The result. A function without one returns `Done()`.
    associatedtype Output: Codable & Sendable
    /// What the function throws. The compiler infers it.
    associatedtype Failure: Error = Never

    /// Identifies the function in all builds. Unique among the functions of `State`.
    ///
    /// A caller does not send a function that has the name of another registered one.
    static var name: String { get }

    /// Runs on the agent, and must not block. If it throws, the state stays as it was.
    ///
    /// ```swift
    /// func callAsFunction(_ library: inout Library) -> Bool {
    ///     guard library.readers[book] == nil else { return false }
    ///     library.readers[book] = reader
    ///     return true
    /// }
    /// ```
    ///
    /// For a function that can throw, an agent that is not durable keeps the old state. The function's first change
    /// therefore copies a large array.
    func callAsFunction(_ state: inout State) throws(Failure) -> Output
}

/// The state of an agent, with the functions that it takes.
///
/// ```swift
/// struct Library: RemoteAgentState {
///     static let functions: [any AgentFunction<Library>.Type] = [Lend.self]
///     var readers: [String: String] = [:]
/// }
/// ```
public protocol RemoteAgentState: Sendable {
    /// The registered functions. Builds may differ in them.
    static var functions: [any AgentFunction<Self>.Type] { get }
}

extension RemoteAgentState {
    static func function(named name: String) throws(RemoteError) -> any AgentFunction<Self>.Type {
        guard let function = functions.first(where: { $0.name.utf8.elementsEqual(name.utf8) }) else {
            throw unknownFunction(name)
        }
        return function
    }

    static func unknownFunction(_ name: String) -> RemoteError {
        let text =
            "the agent's build has no function \"\(name.excerpt)\". "
            + "Add it to \(Self.self).functions, and upgrade the agent's server first"
        return RemoteError(typeName: "UnknownFunction", text: text)
    }

    static func checkFunctionNames() throws(ClusterError) {
        var names: Set<[UInt8]> = []
        for function in functions where !names.insert(Array(function.name.utf8)).inserted {
            throw ClusterError(.invalid, "\(Self.self) has two functions \(function.name.jsonQuoted). Rename one")
        }
    }
}
