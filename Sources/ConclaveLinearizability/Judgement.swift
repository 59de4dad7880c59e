/// The result of checking any number of keys, whatever their models are. Its size does not grow with their number.
package struct Judgement: Sendable {
    package private(set) var keys = 0
    package private(set) var answered = 0
    package private(set) var unknown = 0
    package private(set) var failed = 0
    /// Describes the first violation.
    package private(set) var violation: String?
    /// The first key for which the search reached a limit.
    package private(set) var undecidedKey: String?
    /// Shows the first violation. Without one, shows the key with the most unknown outcomes.
    package var timeline: TimelinePage? { shown?.draw() }

    private var shown: (interest: Int, draw: @Sendable () -> TimelinePage)?

    package init() {}

    /// Checks a history and adds the result.
    /// - Returns: for each linearizable key, one state that it may have after all operations.
    @discardableResult
    package mutating func check<Model>(
        _ history: History<Model>,
        with checker: LinearizabilityChecker<Model>
    ) -> [String: Model.State] {
        for operation in history.operations {
            switch operation.outcome {
            case .answered: answered += 1
            case .unknown: unknown += 1
            case .failed: failed += 1
            }
        }
        keys += Set(history.operations.lazy.map(\.key)).count
        let model = checker.model
        var states: [String: Model.State] = [:]
        // One violation decides the verdict, and finding another one can be slow.
        for (key, operations) in LinearizabilityChecker.partitions(of: history) where violation == nil {
            var search = LinearizabilitySearch(model, operations)
            switch search.run(checker.limits) {
            case .placedAll(let order):
                states[key] = order.reduce(into: model.initialState) { _ = model.apply(operations[$1].call, to: &$0) }
                show(interest: operations.count { $0.returned == nil }) {
                    KeyTimeline(key: key, operations: operations, culprit: nil, order: order, model: model).page
                }
            case .exhausted(let blocked):
                let found = checker.shortest(key, operations, blocked)
                violation = found.description
                show(interest: .max) { found.timeline.page }
            case .limitReached: undecidedKey = undecidedKey ?? key
            }
        }
        return states
    }

    /// Adds the result for other keys.
    package mutating func add(_ other: Judgement) {
        keys += other.keys
        answered += other.answered
        unknown += other.unknown
        failed += other.failed
        violation = violation ?? other.violation
        undecidedKey = undecidedKey ?? other.undecidedKey
        if let shown = other.shown { show(interest: shown.interest, shown.draw) }
    }

    private mutating func show(interest: Int, _ draw: @escaping @Sendable () -> TimelinePage) {
        if interest > shown?.interest ?? -1 { shown = (interest, draw) }
    }
}
