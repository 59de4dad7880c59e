/// A client's call, and what the client knows of its outcome.
///
/// Times may have any unit and origin. If one operation returns at the time at which another is invoked, the two are
/// concurrent.
public struct RecordedOperation<Model: SequentialModel>: Sendable {
    /// What the client knows.
    public enum Outcome: Sendable {
        /// The call took effect once, between its invocation and this time.
        case answered(Model.Answer, at: UInt64)
        /// The call timed out or lost its connection, so it may take effect any time after its invocation, or never.
        case unknown
        /// The call had no effect and never will.
        case failed(at: UInt64)
    }

    /// The client. It has at most one open call, apart from those with an unknown outcome.
    public var client: Int
    /// The object called. Keys are compared by their bytes.
    public var key: String
    /// The call.
    public var call: Model.Call
    /// When the client made the call.
    public var invoked: UInt64
    /// The answer and its time, if there is one.
    public var outcome: Outcome

    /// Creates an operation.
    public init(client: Int, key: String, call: Model.Call, invoked: UInt64, outcome: Outcome) {
        self.client = client
        self.key = key
        self.call = call
        self.invoked = invoked
        self.outcome = outcome
    }
}

/// The calls of all clients, in any order.
///
/// `LinearizabilityChecker.report` has an example.
public struct History<Model: SequentialModel>: Sendable {
    /// All calls, without exception. If one is missing, a correct object may seem to be faulty.
    public var operations: [RecordedOperation<Model>]

    /// Creates a history.
    public init(_ operations: [RecordedOperation<Model>] = []) { self.operations = operations }
}

extension RecordedOperation {
    /// Nil if the outcome is unknown.
    package var returned: UInt64? {
        if case .answered(_, let time) = outcome { time } else { nil }
    }

    var answer: Model.Answer? {
        if case .answered(let answer, _) = outcome { answer } else { nil }
    }
}
