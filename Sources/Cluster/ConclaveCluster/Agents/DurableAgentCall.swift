public import Conclave
import ConclaveClusterState
import ConclaveRemote
import ConclaveText

/// The message of a ``DurableAgent``: a function, and the reply that takes its result.
///
/// ```swift
/// let libraries = try cluster.reference(to: Library.self)
/// try await libraries.sendWhenRoom(.to("city", DurableAgentCall(Lend(book: "Emma", reader: "Bob"))))
/// ```
///
/// The inspector shows and takes it as `{"lend":{"arguments":{"book":"Emma","reader":"Ann"}}}`.
public struct DurableAgentCall<State: RemoteAgentState>: Sendable {
    let body: any CallBody<State>

    /// The function with its arguments. A test can check what ``TestTurn/sends(to:)`` returns with `function as? Lend`.
    public var function: any AgentFunction<State> { body.anyFunction }

    /// Makes the message, for a ``DurableRef`` or a ``TestTurn``. A ``DurableAgent`` makes its own.
    public init<Function: AgentFunction<State>>(_ function: Function, reply: Reply<Function.Output>? = nil) {
        body = TypedCall(function: function, reply: reply)
    }
}

// It has the form of an enum, with a case for each function. So a request id remembers its function.
extension DurableAgentCall: Codable {
    /// Reads a call.
    ///
    /// - Throws: a `RemoteError` with the type name `UnknownFunction` if this build has not registered the function.
    public init(from decoder: any Decoder) throws {
        let cases = try decoder.container(keyedBy: FunctionName.self)
        let names = cases.allKeys
        guard names.count == 1 else {
            let text = #"a call names one function, as in {"lend":{"arguments":{"book":"Emma"}}}"#
            throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: text))
        }
        let function = try State.function(named: names[0].stringValue)
        let isFromOperator = decoder.userInfo[.repliesInJSON] is any ReplyReader
        body = try function.readCall(from: cases.superDecoder(forKey: names[0]), addsReply: isFromOperator)
    }

    /// Writes the reply and the arguments under the function's name.
    public func encode(to encoder: any Encoder) throws {
        var cases = encoder.container(keyedBy: FunctionName.self)
        var fields = cases.nestedContainer(keyedBy: CallField.self, forKey: FunctionName(stringValue: body.name))
        try body.write(to: &fields)
    }
}

extension DurableAgentCall: CustomReflectable {
    /// Shows the function, as in the story of a simulated run.
    public var customMirror: Mirror { Mirror(reflecting: function) }
}

extension DurableAgentCall: AnyDurableAgentCall {
    var isCast: Bool { !body.hasReply }
}

private struct FunctionName: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}
