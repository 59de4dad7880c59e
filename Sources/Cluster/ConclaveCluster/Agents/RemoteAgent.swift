public import Conclave
import ConclaveText

/// An agent that takes registered functions from any server, and runs them one at a time.
///
///     let library = try cluster.singleton("library") { _ in RemoteAgent(Library()) }
///     let isLent = try await library.call(Lend(book: "Emma", reader: "Ann"))
///
/// It is an ordinary behaviour: spawn it, register it or make it a singleton. Its state is not replicated. A function
/// that throws changes nothing, and the agent continues. Unlike `Agent`, it does not hold back what a function sends.
public struct RemoteAgent<State: RemoteAgentState>: Behavior {
    private var state: State

    /// Makes the behaviour with its initial state.
    public init(_ state: State) { self.state = state }

    /// Fails with a `ClusterError` if two functions of `State` have the same name.
    public func started(_ context: borrowing Context<AgentCall<State>>) throws {
        var names: Set<[UInt8]> = []
        for function in State.functions where !names.insert(Array(function.name.utf8)).inserted {
            throw ClusterError(.invalid, "\(State.self) has two functions \(function.name.jsonQuoted). Rename one")
        }
    }

    /// Runs the function.
    public mutating func receive(_ message: consuming AgentCall<State>, _ context: borrowing Context<AgentCall<State>>)
    {
        do { try message.body.run(on: &state) } catch {
            let path = context.myself.path
            let reason = "\(error)".printable
            let text = "a function that was cast to \(path) failed: \(reason)"
            context.system.publishAndPrint(LogLine(.warning, text, event: "cluster", ["actor": path]))
        }
    }
}
