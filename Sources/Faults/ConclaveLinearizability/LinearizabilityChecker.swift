/// Decides whether a history is linearizable (Herlihy and Wing, 1990): whether running the calls one at a time could
/// have given the same answers.
///
/// ```swift
/// let verdict = LinearizabilityChecker(PrinterModel()).check(history.history)
/// try #require(verdict.isPass, "\(verdict)")
/// ```
///
/// Linearizability is local, so each key is checked on its own. The search is by Wing and Gong (1993), with Lowe's
/// memoisation (2017). Keys take turns, so that a hard one does not hide a violation in another. Turns and limits count
/// steps, not seconds, so that the result is the same on every machine and in every run.
public struct LinearizabilityChecker<Model: SequentialModel>: Sendable {
    /// Search limits per key, beyond which the result is `undecided`.
    public struct Limits: Hashable, Sendable {
        /// Steps of the search; 200 million by default, which take about a minute if the model's states are small.
        /// Finding the shortest prefix of a violation may take as many again.
        public var steps: Int
        /// Configurations remembered at a time; 4 million by default, of about 200 bytes each plus the state.
        public var configurations: Int

        /// Creates limits, which must be above 0.
        public init(steps: Int = 200_000_000, configurations: Int = 4_000_000) {
            precondition(steps > 0 && configurations > 0, "the limits of a linearizability check must be above 0")
            self.steps = steps
            self.configurations = configurations
        }
    }

    /// The object as it should behave.
    public let model: Model
    /// The search limits per key.
    public let limits: Limits

    /// Creates a checker.
    public init(_ model: Model, limits: Limits = Limits()) {
        self.model = model
        self.limits = limits
    }

    /// Checks a history. A long check uses all processor cores.
    ///
    /// A history that tests nothing is `undecided`. It needs an answered read after an answered write, or an answer
    /// that shows the effect of another call. ``report(on:)`` also says what was tested.
    public func check(_ history: History<Model>) -> LinearizabilityVerdict<Model> {
        var queue = KeyQueue()
        queue.add(KeyCheck.split(history, self).checks)
        var undecided: [ExactText] = []
        for case (let check as KeyCheck<Model>, let decision) in queue.finish() {
            switch decision {
            case .linearizable: break
            case .violated(let hint): return .violation(check.violation(hint) { _ in })
            case .interrupted, .outOfMemory: undecided.append(ExactText(check.key))
            }
        }
        guard HistoryEvidence(history, model).isSufficient else {
            return .undecided(keys: Set(history.operations.map { ExactText($0.key) }).sorted().map(\.text))
        }
        return undecided.isEmpty ? .linearizable : .undecided(keys: undecided.sorted().map(\.text))
    }
}

/// The result of a check.
public enum LinearizabilityVerdict<Model: SequentialModel>: Sendable {
    /// The answers test what the writes did, and an order explains every answer.
    case linearizable
    /// There is no such order. The check ends at the first key that it finds to fail, and tries short keys first.
    case violation(LinearizabilityViolation<Model>)
    /// The search for these keys reached a limit, and no other key failed. Or the history tests nothing, and these are
    /// all keys. Treat this as a failure.
    case undecided(keys: [String])

    /// True for `linearizable` only.
    public var isPass: Bool {
        if case .linearizable = self { true } else { false }
    }
}
