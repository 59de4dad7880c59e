import ConclaveCollections

/// The check of one key, whatever its model is.
protocol AnyKeyCheck: Sendable {
    var key: String { get }
    /// The number of operations.
    var count: Int { get }
    var answered: Int { get }
    var stepLimit: Int { get }
    var configurationLimit: Int { get }

    func decide(_ budget: inout Budget) -> Decision
    /// Draws a linearizable history.
    func page(order: [Int]) -> TimelinePage
    /// Locates a violation, and describes it.
    func report(
        _ hint: ViolationHint,
        progress: (CheckProgress) -> Void
    ) -> (text: String, draw: @Sendable () -> TimelinePage)
}

struct KeyCheck<Model: SequentialModel>: AnyKeyCheck {
    let key: String
    /// In the order of their invocations, without those that certainly had no effect.
    let operations: [RecordedOperation<Model>]
    let answered: Int
    private let checker: LinearizabilityChecker<Model>

    var count: Int { operations.count }
    var stepLimit: Int { checker.limits.steps }
    var configurationLimit: Int { checker.limits.configurations }

    private init(key: String, _ operations: [RecordedOperation<Model>], _ checker: LinearizabilityChecker<Model>) {
        self.key = key
        self.operations = operations
        self.checker = checker
        answered = operations.count { $0.returned != nil }
    }

    /// The checks in the order of their keys. `keys` also counts those whose operations have all failed.
    static func split(_ history: History<Model>, _ checker: LinearizabilityChecker<Model>) -> (
        checks: [Self], keys: Int
    ) {
        let all = history.operations
        var indexes: [ExactText: [Int]] = [:]
        for index in all.indices {
            let key = ExactText(all[index].key)
            switch all[index].outcome {
            case .failed: if indexes[key] == nil { indexes[key] = [] }
            case .answered(_, let returned) where returned < all[index].invoked:
                preconditionFailure("an operation returned before it was invoked: \(all[index])")
            case .answered, .unknown: indexes[key, default: []].append(index)
            }
        }
        let checks = indexes.filter { !$0.value.isEmpty }.sorted { $0.key < $1.key }.map { key, indexes in
            let sorted = indexes.sorted { all[$0].invoked < all[$1].invoked }
            let operations = sorted.elementsEqual(all.indices) ? all : sorted.map { all[$0] }
            return Self(key: key.text, operations, checker)
        }
        return (checks, indexes.count)
    }

    func decide(_ budget: inout Budget) -> Decision { Self.decide(operations, checker.model, &budget) }

    /// Chooses the rules that know the most about the model.
    private static func decide(_ operations: [RecordedOperation<Model>], _ model: Model, _ budget: inout Budget)
        -> Decision
    {
        let history = History(operations)
        let rules: TextRules
        if let list = (history as? History<RegisterModel>)?.operations, let model = model as? RegisterModel {
            let calls = list.map { TextCall($0.call, $0.answer) }
            rules = TextRules(calls, Schedule(list), initial: model.initialState, isList: false)
        } else if let list = (history as? History<JepsenModel>)?.operations {
            rules = TextRules(list.map { TextCall($0.call, $0.answer) }, Schedule(list), initial: nil, isList: false)
        } else if let list = (history as? History<ListModel>)?.operations {
            rules = TextRules(TextCall.calls(ofList: list), Schedule(list), initial: "", isList: true)
        } else if let list = (history as? History<CounterModel>)?.operations {
            return SearchTeam.decide(ModelRules(counting: list), &budget)
        } else {
            return SearchTeam.decide(ModelRules(model, operations), &budget)
        }
        return SearchTeam.decide(rules, &budget)
    }

    func page(order: [Int]) -> TimelinePage {
        KeyTimeline(key: key, operations: operations, culprit: nil, order: order, model: checker.model).page
    }

    func report(
        _ hint: ViolationHint,
        progress: (CheckProgress) -> Void
    ) -> (text: String, draw: @Sendable () -> TimelinePage) {
        let found = violation(hint, progress: progress)
        return (found.description, { found.timeline.page })
    }

    // MARK: The shortest prefix

    /// Finds the shortest failing prefix. Every prefix of a linearizable history is linearizable, so this can bisect.
    /// It tries the likely places first, and stops at a longer failing prefix if it reaches a limit.
    func violation(_ hint: ViolationHint, progress: (CheckProgress) -> Void) -> LinearizabilityViolation<Model> {
        let returns = Schedule.returns(at: operations.lazy.map(\.returned))
        // Prefixes are named by their last return. `order` explains `passing`, if it is not nil.
        var passing = hint.explained - 1
        var failing = returns.count - 1
        var order: [Int]?
        var stepsLeft = stepLimit
        func probe(_ last: Int) {
            let before = stepsLeft
            let candidates = failing - passing
            // An undecided prefix leaves steps for the others.
            let steps = before - before / 2
            let decision = withoutActuallyEscaping(progress) { progress in
                var budget = Budget(steps: steps, configurations: configurationLimit) { left, _ in
                    let spent = stepLimit - before + (steps - left)
                    progress(
                        CheckProgress(stage: .locating(candidates: candidates), steps: spent, stepLimit: stepLimit)
                    )
                    return true
                }
                _ = budget.observer(steps, 0)
                defer { stepsLeft -= steps - budget.steps }
                return Self.decide(prefix(to: returns[last]), checker.model, &budget)
            }
            switch decision {
            case .linearizable(let found):
                passing = last
                order = found
            case .violated(let hint):
                failing = last
                if hint.explained - 1 > passing {
                    passing = hint.explained - 1
                    order = nil
                }
            // Treat an undecided prefix as passing, so that the reported prefix is known to fail.
            case .interrupted, .outOfMemory:
                passing = last
                order = nil
            }
        }
        let guesses = [hint.explained] + (hint.suspect.map { [$0 - 1, $0] } ?? [])
        for guess in guesses where guess > passing && guess < failing { probe(guess) }
        var stride = 1
        while failing - passing > 1, stepsLeft > 0 {
            probe(passing + min(stride, (failing - passing) / 2))
            stride = min(4 * stride, returns.count)
        }
        if order == nil, passing >= 0, passing + 1 == failing, stepsLeft > 0 { probe(passing) }
        return LinearizabilityViolation(
            key: key,
            operations: prefix(to: returns[failing]),
            culprit: returns[failing].index,
            order: passing + 1 == failing ? order ?? [] : [],
            model: checker.model
        )
    }

    /// Everything invoked before `last` returned. Operations still pending at that point get an unknown outcome.
    private func prefix(to last: (time: UInt64, index: Int)) -> [RecordedOperation<Model>] {
        var prefix = Array(operations[..<operations.indices.partitioningIndex { operations[$0].invoked > last.time }])
        for index in prefix.indices {
            if let returned = prefix[index].returned, (returned, index) > last { prefix[index].outcome = .unknown }
        }
        return prefix
    }
}
