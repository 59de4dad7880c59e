import Conclave
import ConclaveRemote
import ConclaveText

enum CallField: String, CodingKey { case name, arguments, reply }

/// A call of any function over `State`.
protocol CallBody<State>: Sendable {
    associatedtype State: RemoteAgentState

    var name: String { get }
    var anyFunction: any AgentFunction<State> { get }
    var isRegistered: Bool { get }
    var canThrow: Bool { get }
    var hasReply: Bool { get }

    /// Runs the function, and replies with its result. After an error, `state` may be changed in part.
    func run(on state: inout State) throws
    func fail(_ error: any Error)
    /// Writes the reply and the arguments.
    func write(to fields: inout KeyedEncodingContainer<CallField>) throws
}

struct TypedCall<Function: AgentFunction>: CallBody {
    let function: Function
    let reply: Reply<Function.Output>?

    var name: String { Function.name }
    var anyFunction: any AgentFunction<Function.State> { function }
    var isRegistered: Bool { Function.State.functions.contains { $0 is Function.Type } }
    var canThrow: Bool { Function.Failure.self != Never.self }
    var hasReply: Bool { reply != nil }

    func run(on state: inout Function.State) throws {
        // Checked for local calls too, so that a call does not depend on where a singleton runs.
        guard isRegistered else { throw Function.State.unknownFunction(name) }
        let output = try function(&state)
        reply?(output)
    }

    func fail(_ error: any Error) { reply?(throwing: error) }

    func write(to fields: inout KeyedEncodingContainer<CallField>) throws {
        // First, so that `caseDigest` does not take an argument for a nested case.
        try fields.encodeIfPresent(reply, forKey: .reply)
        try Function.requireOwnName()
        try fields.encode(function, forKey: .arguments)
    }
}

extension AgentFunction {
    /// Only the name travels, so the agent would run the function that is registered under it.
    fileprivate static func requireOwnName() throws(ClusterError) {
        let other = State.functions.first {
            ObjectIdentifier($0) != ObjectIdentifier(Self.self) && $0.name.utf8.elementsEqual(name.utf8)
        }
        guard let other else { return }
        let advice = "Rename it, and add it to \(State.self).functions"
        throw ClusterError(.invalid, "\(Self.self) has the name \(name.jsonQuoted) of \(other). \(advice)")
    }

    /// Reads what `CallBody.write` has written.
    ///
    /// - Parameter addsReply: whether the decoder makes a reply although the input has none.
    static func readCall(from decoder: any Decoder, addsReply: Bool) throws -> any CallBody<State> {
        let fields = try decoder.container(keyedBy: CallField.self)
        let reply =
            try addsReply ? Reply<Output>(from: decoder) : fields.decodeIfPresent(Reply<Output>.self, forKey: .reply)
        return TypedCall(function: try fields.decode(Self.self, forKey: .arguments), reply: reply)
    }
}
