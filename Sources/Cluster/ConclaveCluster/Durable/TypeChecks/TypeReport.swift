import ConclaveText

/// What this build's types make of stored data.
///
/// ```swift
/// let report = try TypeReport(checking: [Order.self, Stock.self], jobs: [Charge.self], against: backup)
/// #expect(report.problems.isEmpty)
/// ```
///
/// A running server makes one with ``ActorCluster/checkTypes(_:)``. See <doc:ChangingYourTypes> and <doc:TypeChecks>.
public struct TypeReport: Hashable, Sendable, CustomStringConvertible {
    /// What this build does with a stored value. Later releases may add effects.
    public struct Effect: Hashable, Sendable, CustomStringConvertible {
        /// The name of the effect.
        public let description: String

        /// The build refuses the value, or each change of it. The value stays stored.
        public static let refused = Self(description: "refused")
        /// The build uses a message or a job, and loses some of its fields.
        public static let dropped = Self(description: "dropped")
        /// The build keeps fields that it does not know, as it does after a rollback.
        public static let kept = Self(description: "kept")
        /// The build sees a value that was not stored: a default that varies, a number that it takes for a date, or
        /// a value that decoding and encoding change, such as an enum's fallback. Or its `init()` has changed.
        public static let altered = Self(description: "altered")
        /// The check has no type for the value, or has reached its limit.
        public static let unchecked = Self(description: "unchecked")
    }

    /// What is stored. Later releases may add subjects.
    public struct Subject: Hashable, Sendable, CustomStringConvertible {
        /// The name of the subject.
        public let description: String

        /// The state of a durable actor.
        public static let state = Self(description: "state")
        /// A message that waits in an inbox.
        public static let send = Self(description: "send")
        /// The message of a timer.
        public static let timer = Self(description: "timer")
        /// A send or a timer that was set aside.
        public static let setAside = Self(description: "set-aside message")
        /// The arguments of a job.
        public static let jobInput = Self(description: "job input")
        /// The message for a job's starter. The finding has the kind and the key of that actor.
        public static let jobOutcome = Self(description: "job outcome")
    }

    /// One difference between a type and stored values, with the first value that shows it.
    public struct Finding: Hashable, Sendable, CustomStringConvertible {
        /// ``DurableBehavior/kind``, or ``DurableJob/kind`` for the input of a job.
        public let kind: String
        /// The key of the first value. Empty if the finding concerns the values of `init()`.
        public let key: String
        /// What that value is.
        public let subject: Subject
        /// What this build does with it.
        public let effect: Effect
        /// Paths such as `items.colour`. Empty if the difference concerns the whole value.
        public let fields: [String]
        /// Whether this build should not be deployed. Other findings only inform.
        public let isProblem: Bool
        /// How many of the values that the check has decoded show this difference.
        public internal(set) var count = 1
        let cause: String
        let remedy: String
        /// Whether the check has decoded all values.
        let isCountExact: Bool

        /// One line with the key, the fields and the remedy. It is safe for a terminal.
        public var description: String {
            guard !key.isEmpty else { return "init() of \(kind.jsonQuoted) \(cause). \(remedy)".printable }
            let others = count > 1 ? " (and \(isCountExact ? "" : "at least ")\(count - 1) more)" : ""
            let article = subject == .state || subject == .jobInput ? "the" : "a"
            return "\(article) \(subject) of \(kind.jsonQuoted) \(key.jsonQuoted)\(others) \(cause). \(remedy)"
                .printable
        }
    }

    /// The problems first, and then by kind.
    public let findings: [Finding]

    /// The findings that should stop a deployment.
    public var problems: [Finding] { findings.filter(\.isProblem) }

    /// One line for each finding.
    public var description: String {
        let lines = findings.map { ($0.isProblem ? "problem: " : "note: ") + $0.description }
        return lines.isEmpty ? "the types fit the stored data" : lines.joined(separator: "\n")
    }

    init(_ findings: [Finding]) {
        let byKind = findings.sorted { $0.kind < $1.kind }
        self.findings = byKind.filter(\.isProblem) + byKind.filter { !$0.isProblem }
    }
}

extension TypeReport.Finding {
    /// Nil if `fields` is empty.
    init?(changedDefaults fields: [String], of kind: String) {
        guard !fields.isEmpty else { return nil }
        self.init(
            kind: kind,
            key: "",
            subject: .state,
            effect: .altered,
            fields: fields,
            isProblem: true,
            cause: FieldTexts.changedDefaults(fields),
            remedy: FieldTexts.remedyForDefaults,
            isCountExact: true
        )
    }
}
