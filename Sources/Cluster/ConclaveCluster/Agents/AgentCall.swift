public import Conclave
import ConclaveRemote
import ConclaveText

/// The message of a ``RemoteAgent``: a function, and the reply that takes its result.
public struct AgentCall<State: RemoteAgentState>: Sendable {
    let body: any CallBody<State>

    /// Makes the message, for `Context.ask`, `sendWhenRoom` or a group. Tasks can use `call` and `cast` instead.
    public init<Function: AgentFunction<State>>(_ function: Function, reply: Reply<Function.Output>? = nil) {
        body = TypedCall(function: function, reply: reply)
    }
}

extension AgentCall: Codable {
    /// Reads a call from another server.
    ///
    /// - Throws: a `RemoteError` with the type name `UnknownFunction` if this build has not registered the function.
    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CallField.self)
        let name = try fields.decode(String.self, forKey: .name)
        guard let function = State.functions.first(where: { $0.name.utf8.elementsEqual(name.utf8) }) else {
            throw State.unknownFunction(name)
        }
        self = try function.readCall(fields)
    }

    /// Writes the function's name, its arguments and the reply.
    public func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CallField.self)
        try body.write(to: &fields)
    }
}

extension ActorRef {
    /// Runs a function on a ``RemoteAgent``, and returns its result.
    ///
    /// - Throws: the errors of `ask`; the function's error, which is a `RemoteError` if it comes from another server
    ///   and its type is not declared; a `RemoteError` with the type name `UnknownFunction` if the agent's build has
    ///   not registered the function.
    nonisolated(nonsending) public func call<Function: AgentFunction>(
        _ function: Function,
        timeout: Duration = .seconds(5)
    ) async throws -> Function.Output where Message == AgentCall<Function.State> {
        try await ask(timeout: timeout) { AgentCall(function, reply: $0) }
    }

    /// Sends a function to a ``RemoteAgent``, and returns at once. The agent's server logs a failure.
    public func cast<Function: AgentFunction>(_ function: Function) where Message == AgentCall<Function.State> {
        send(AgentCall(function))
    }
}

enum CallField: String, CodingKey { case name, arguments, reply }

/// A call of any function over `State`.
protocol CallBody<State>: Sendable {
    associatedtype State

    /// Runs the function and replies. Throws only if there is no reply that could take the error.
    func run(on state: inout State) throws
    func write(to fields: inout KeyedEncodingContainer<CallField>) throws
}

private struct TypedCall<Function: AgentFunction>: CallBody {
    let function: Function
    let reply: Reply<Function.Output>?

    func run(on state: inout Function.State) throws {
        // A copy makes the first change expensive, so it is made only if the function can throw.
        let before = Function.Failure.self == Never.self ? nil : state
        do {
            // Checked for local calls too, so that a call does not depend on where a singleton runs.
            guard Function.State.functions.contains(where: { $0 is Function.Type }) else {
                throw Function.State.unknownFunction(Function.name)
            }
            let output = try function(&state)
            reply?(output)
        } catch {
            if let before { state = before }
            guard let reply else { throw error }
            reply(throwing: error)
        }
    }

    func write(to fields: inout KeyedEncodingContainer<CallField>) throws {
        try fields.encode(Function.name, forKey: .name)
        try fields.encode(function, forKey: .arguments)
        try fields.encodeIfPresent(reply, forKey: .reply)
    }
}

extension AgentFunction {
    fileprivate static func readCall(_ fields: KeyedDecodingContainer<CallField>) throws -> AgentCall<State> {
        AgentCall(
            try fields.decode(Self.self, forKey: .arguments),
            reply: try fields.decodeIfPresent(Reply<Output>.self, forKey: .reply)
        )
    }
}

extension RemoteAgentState {
    fileprivate static func unknownFunction(_ name: String) -> RemoteError {
        let text =
            "the agent's build has no function \"\(name.excerpt)\". "
            + "Add it to \(Self.self).functions, and upgrade the agent's server first"
        return RemoteError(typeName: "UnknownFunction", text: text)
    }
}
