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
    package private(set) var evidence = HistoryEvidence()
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
        var queue = KeyQueue()
        add(history, with: checker, to: &queue)
        let results = queue.finish()
        record(results) { _ in }
        var states: [String: Model.State] = [:]
        for case (let check as KeyCheck<Model>, .linearizable(let order)) in results {
            states[check.key] = order.reduce(into: checker.model.initialState) {
                _ = checker.model.apply(check.operations[$1].call, to: &$0)
            }
        }
        return states
    }

    /// Counts a history's operations and keys, and queues the keys. One violation decides the verdict, so none are
    /// queued after it.
    mutating func add<Model>(
        _ history: History<Model>,
        with checker: LinearizabilityChecker<Model>,
        to queue: inout KeyQueue
    ) {
        for operation in history.operations {
            switch operation.outcome {
            case .answered: answered += 1
            case .unknown: unknown += 1
            case .failed: failed += 1
            }
        }
        evidence.add(HistoryEvidence(history, checker.model))
        let (checks, count) = KeyCheck.split(history, checker)
        keys += count
        if violation == nil { queue.add(checks) }
    }

    mutating func record(_ results: [KeyQueue.Result], progress: (CheckProgress) -> Void) {
        for (check, decision) in results { record(decision, of: check, progress) }
    }

    private mutating func record(_ decision: Decision, of check: any AnyKeyCheck, _ progress: (CheckProgress) -> Void) {
        switch decision {
        case .linearizable(let order): show(interest: check.count - check.answered) { check.page(order: order) }
        case .violated(let hint):
            let (text, draw) = check.report(hint, progress: progress)
            violation = text
            show(interest: .max, draw)
        case .interrupted, .outOfMemory: undecidedKey = undecidedKey ?? check.key
        }
    }

    /// Adds the result for other keys.
    package mutating func add(_ other: Judgement) {
        keys += other.keys
        answered += other.answered
        unknown += other.unknown
        failed += other.failed
        evidence.add(other.evidence)
        violation = violation ?? other.violation
        undecidedKey = undecidedKey ?? other.undecidedKey
        if let shown = other.shown { show(interest: shown.interest, shown.draw) }
    }

    private mutating func show(interest: Int, _ draw: @escaping @Sendable () -> TimelinePage) {
        if interest > shown?.interest ?? -1 { shown = (interest, draw) }
    }
}
