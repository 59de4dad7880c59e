public import Conclave
import ConclaveBytes

/// The message of a ``RemoteAgent``: a function, and the reply that takes its result.
public struct AgentCall<State: RemoteAgentState>: Sendable {
    let body: any CallBody<State>

    /// Makes the message, for `Context.ask`, `sendWhenRoom` or a group. Tasks can use `call` and `cast` instead.
    public init<Function: AgentFunction<State>>(_ function: Function, reply: Reply<Function.Output>? = nil) {
        body = TypedCall(function: function, reply: reply)
    }
}

extension AgentCall: FullyCoded {}

extension AgentCall: Codable {
    /// Reads a call from another server.
    ///
    /// - Throws: a `RemoteError` with the type name `UnknownFunction` if this build has not registered the function.
    ///   Another error if the arguments are unreadable.
    public init(from decoder: any Decoder) throws {
        let name = try decoder.container(keyedBy: CallField.self).decode(String.self, forKey: .name)
        body = try State.function(named: name).readCall(from: decoder, addsReply: false)
    }

    /// Writes the function's name, its arguments and the reply.
    public func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CallField.self)
        try fields.encode(body.name, forKey: .name)
        try body.write(to: &fields)
    }
}

extension ActorRef {
    /// Runs a function on a ``RemoteAgent``, and returns its result.
    ///
    /// `RemoteAgent` has an example.
    ///
    /// - Throws: the errors of `ask`; the function's error, which is a `RemoteError` if it comes from another server
    ///   and its type is not declared; a `RemoteError` with the type name `UnknownFunction` if the agent's build has
    ///   not registered the function; another `RemoteError` if that build reads its arguments only in part.
    nonisolated(nonsending) public func call<Function: AgentFunction>(
        _ function: Function,
        timeout: Duration = .seconds(5)
    ) async throws -> Function.Output where Message == AgentCall<Function.State> {
        try await ask(timeout: timeout) { AgentCall(function, reply: $0) }
    }

    /// Sends a function to a ``RemoteAgent``, and returns at once. The agent's server logs a failure.
    ///
    /// ```swift
    /// remote.cast(Lend(book: "Emma", reader: "Ann"))
    /// ```
    public func cast<Function: AgentFunction>(_ function: Function) where Message == AgentCall<Function.State> {
        send(AgentCall(function))
    }
}
