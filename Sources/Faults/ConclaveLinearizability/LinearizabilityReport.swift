internal import ConclaveText

/// The verdict on a history, and how much the history has tested. Only answers can show a violation.
///
/// Print it after a test, and require as many answers as your test should get.
public struct LinearizabilityReport<Model: SequentialModel>: Sendable, CustomStringConvertible {
    /// The result of ``LinearizabilityChecker/check(_:)``.
    public let verdict: LinearizabilityVerdict<Model>
    /// The number of calls with an answer.
    public private(set) var answered = 0
    /// The number of calls that had no effect.
    public private(set) var failed = 0
    /// The number of calls whose outcome is unknown.
    public private(set) var unknown = 0
    /// The number of keys that were called.
    public let keyCount: Int
    /// The keys on which no call was answered, sorted. The verdict says nothing about them.
    public let untestedKeys: [String]
    private let hasEvidence: Bool

    fileprivate init(_ verdict: LinearizabilityVerdict<Model>, _ history: History<Model>, _ model: Model) {
        self.verdict = verdict
        hasEvidence = HistoryEvidence(history, model).isSufficient
        let keys = Set(history.operations.lazy.map { ExactText($0.key) })
        let tested = history.operations.lazy.filter { $0.returned != nil }.map { ExactText($0.key) }
        keyCount = keys.count
        untestedKeys = keys.subtracting(tested).sorted().map(\.text)
        for operation in history.operations {
            switch operation.outcome {
            case .answered: answered += 1
            case .failed: failed += 1
            case .unknown: unknown += 1
            }
        }
    }

    /// The verdict, and a line with the counts.
    public var description: String {
        let finding =
            switch verdict {
            case .linearizable: "linearizable\n"
            case .violation(let violation): "\(violation)"
            case .undecided where answered == 0: "undecided: no operation was answered\n"
            case .undecided where !hasEvidence: "undecided: \(HistoryEvidence.lack)\n"
            case .undecided(let keys): "undecided: the search reached its limit for \(list(keys))\n"
            }
        return finding + "operations: \(answered) answered, \(failed) without effect, \(unknown) with unknown outcome; "
            + "keys: \(keyCount)" + (untestedKeys.isEmpty ? "" : "; without any answer: \(list(untestedKeys))")
    }

}

extension LinearizabilityChecker {
    /// Like ``check(_:)``, and counts what the history has tested.
    ///
    /// ```swift
    /// let history = recorder.history
    /// print(LinearizabilityChecker(model).report(on: history))
    /// ```
    public func report(on history: History<Model>) -> LinearizabilityReport<Model> {
        LinearizabilityReport(check(history), history, model)
    }
}

extension LinearizabilityVerdict: CustomStringConvertible {
    /// A sentence, or the description of the violation.
    public var description: String {
        switch self {
        case .linearizable: "the history is linearizable"
        case .violation(let violation): "\(violation)"
        case .undecided([]): "the history is undecided, because it has no operation"
        case .undecided(let keys):
            "the history of \(list(keys)) is undecided: no answer tests a write, or the search reached its limit"
        }
    }
}

private func list(_ keys: [String]) -> String {
    keys.prefix(5).map(\.excerpt).joined(separator: ", ") + (keys.count > 5 ? " and \(keys.count - 5) more" : "")
}
