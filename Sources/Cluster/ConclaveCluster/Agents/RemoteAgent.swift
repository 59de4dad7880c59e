public import Conclave
import ConclaveClusterState
import ConclaveText

/// An agent that takes registered functions from any server, and runs them one at a time.
///
/// ```swift
/// let library = try cluster.singleton("library") { _ in RemoteAgent(Library()) }
/// let isLent = try await library.call(Lend(book: "Emma", reader: "Ann"))
/// ```
///
/// It is an ordinary behaviour: spawn it, register it or make it a singleton. A function that throws changes nothing,
/// and the agent continues. Unlike `Agent`, it does not hold back what a function sends.
///
/// Its state is lost when its server stops. To keep the state, use a ``DurableAgent``.
public struct RemoteAgent<State: RemoteAgentState>: Behavior {
    private var state: State
    private var warnings = FailureWarnings()

    /// Makes the behaviour with its initial state.
    public init(_ state: State) { self.state = state }

    /// Fails with a `ClusterError` if two functions of `State` have the same name.
    public func started(_ context: borrowing Context<AgentCall<State>>) throws { try State.checkFunctionNames() }

    /// Runs the function.
    public mutating func receive(_ message: consuming AgentCall<State>, _ context: borrowing Context<AgentCall<State>>)
    {
        let body = message.body
        // A copy makes the first change expensive, so it is made only if the function can throw.
        let before = body.canThrow ? state : nil
        do { try body.run(on: &state) } catch {
            if let before { state = before }
            if !body.hasReply || !body.isRegistered { log(error, of: body, context) }
            body.fail(error)
        }
    }

    private mutating func log(
        _ error: any Error,
        of body: any CallBody<State>,
        _ context: borrowing Context<AgentCall<State>>
    ) {
        let now = Nanoseconds(count: context.system.clock.steadyNow)
        let level = warnings.level(isRefusal: !body.isRegistered, at: now, every: Nanoseconds(.seconds(30)))
        let path = context.myself.path
        let subject = body.hasReply ? "a call of \(path.printable)" : "a function that was cast to \(path.printable)"
        let text = "\(subject) failed: \("\(error)".printable)"
        let fields = ["actor": path, "function": body.name.printable]
        context.system.logLines.publish(LogLine(level, text, event: "cluster", fields))
    }
}
