internal import ConclaveText

/// The shortest prefix of one key's history that no order explains.
public struct LinearizabilityViolation<Model: SequentialModel>: Sendable {
    /// The key.
    public let key: String
    /// The prefix's operations in invocation order; those still pending at its end have an unknown outcome.
    public let operations: [RecordedOperation<Model>]
    /// The index in `operations` of the operation that returned last. Without its return, the prefix is linearizable.
    public let culprit: Int
    /// An order that explains all earlier returns, as indexes in `operations`. Empty if the search reached a limit.
    public let order: [Int]
    /// The state after that order.
    public let state: Model.State

    private let model: Model

    init(key: String, operations: [RecordedOperation<Model>], culprit: Int, order: [Int], model: Model) {
        self.key = key
        self.operations = operations
        self.culprit = culprit
        self.order = order
        self.model = model
        var state = model.initialState
        for index in order { _ = model.apply(operations[index].call, to: &state) }
        self.state = state
    }

    private var hasOrder: Bool { !order.isEmpty || operations.count { $0.returned != nil } == 1 }

    var timeline: KeyTimeline<Model> {
        KeyTimeline(key: key, operations: operations, culprit: culprit, order: order, model: model)
    }
}

extension LinearizabilityViolation: CustomStringConvertible {
    /// The violation in a few lines, with the concurrent operations.
    public var description: String {
        let culprit = operations[culprit]
        var text = "not linearizable: key \(key.printable), \(operations.count) operations, no order explains\n"
        text += "  \(Self.line(culprit))\n"
        if hasOrder {
            text += "  without it, an order of \(order.count) operations explains the rest"
            text += " and ends in \(abridged(state))\n"
        } else {
            text += "  the search reached its limit, so an earlier answer may be wrong too\n"
        }
        let concurrent = operations.indices.filter {
            $0 != self.culprit && operations[$0].returned ?? .max >= culprit.invoked && operations[$0].returned != nil
        }
        if !concurrent.isEmpty { text += "  at the same time:\n" }
        for index in concurrent.suffix(20) { text += "    \(Self.line(operations[index]))\n" }
        return text
    }

    private static func line(_ operation: RecordedOperation<Model>) -> String {
        let answer =
            switch operation.outcome {
            case .answered(let answer, _): abridged(answer)
            case .unknown: "unknown"
            case .failed: "failed"
            }
        let returned = operation.returned.map { "\($0)" } ?? "-"
        return "client \(operation.client)  \(operation.invoked)..\(returned)  \(abridged(operation.call)) = \(answer)"
    }
}
