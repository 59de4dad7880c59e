import ConclaveTestSupport

@testable import ConclaveLinearizability

/// Compares the checker, and each of its searches alone, with `ReferenceSearch` on random histories of one key.
struct CheckerComparison<Model: SequentialModel> {
    typealias Operations = [RecordedOperation<Model>]

    var model: Model
    /// The second parameter has the texts to choose from.
    var makeCall: (inout TestRandom, [String]) -> Model.Call
    /// Nil for a model without its own rules.
    var textRules: ((Operations) -> TextRules)?

    /// Repeated, empty, ambiguous and mostly unique texts.
    private static var alphabets: [[String]] {
        [
            ["a", "b"], ["", "a", "aa", "ab", "b"], ["a", "b", "c", "d"], (1...30).map { "\($0)" },
            (10...99).map { "\($0)" },
        ]
    }

    /// Returns how many histories were linearizable, and describes the first difference.
    func run(_ runs: Int, operations: Int, _ random: inout TestRandom) -> (passed: Int, difference: String?) {
        var passed = 0
        for _ in 0..<runs {
            let history = history(upTo: operations, &random)
            guard let expected = reference(history) else { continue }
            if expected { passed += 1 }
            let problem =
                checkerProblem(history, expected) ?? searchProblem(ModelRules(model, history), history, expected)
                ?? textRules.flatMap { searchProblem($0(history), history, expected) }
            if let problem { return (passed, "\(problem), for\n" + history.map { "\($0)\n" }.joined()) }
        }
        return (passed, nil)
    }

    private func history(upTo count: Int, _ random: inout TestRandom) -> Operations {
        let texts = Self.alphabets[random.below(Self.alphabets.count)]
        let generator = HistoryGenerator(
            model: model,
            clients: 1 + random.below(6),
            keys: 1,
            unknownPerMille: [0, 50, 150, 300][random.below(4)]
        ) { makeCall(&$0, texts) }
        var operations = generator.history(operations: 1 + random.below(count), &random).operations
        for _ in 0..<random.below(4) {
            let index = random.below(operations.count)
            let other = random.below(operations.count)
            let operation = operations[index]
            switch random.below(4) {
            case 0: operations[index].call = makeCall(&random, texts)
            case 1:
                // The operation moves to the time of another.
                operations[index].invoked = operations[other].invoked
                let returned = operations[other].returned ?? operations[other].invoked
                if let answer = operation.answer { operations[index].outcome = .answered(answer, at: returned) }
            case 2 where operations[other].call == operation.call:
                guard let answer = operations[other].answer, let returned = operation.returned else { continue }
                operations[index].outcome = .answered(answer, at: returned)
            default:
                // The effect comes long after the invocation.
                operations[index].invoked = min(operation.invoked, operations[other].invoked)
                operations[index].outcome = .unknown
            }
        }
        // A coarse clock gives equal times.
        let tick = UInt64([1, 1, 4][random.below(3)])
        for (index, operation) in operations.enumerated() {
            operations[index].invoked /= tick
            if case .answered(let answer, let time) = operation.outcome {
                operations[index].outcome = .answered(answer, at: time / tick)
            }
        }
        return operations.sorted { $0.invoked < $1.invoked }
    }

    private func reference(_ operations: Operations) -> Bool? {
        var search = ReferenceSearch(model, operations)
        switch search.run(.init(steps: 20_000)) {
        case .placedAll: return true
        case .exhausted: return false
        case .limitReached: return nil
        }
    }

    private func checkerProblem(_ operations: Operations, _ expected: Bool) -> String? {
        switch LinearizabilityChecker(model).check(History(operations)) {
        case .linearizable: return expected ? nil : "a violation passed"
        case .undecided:
            return expected && !HistoryEvidence(History(operations), model).isSufficient ? nil : "undecided"
        case .violation(let violation):
            if expected || reference(violation.operations) == true { return "a false violation" }
            var shorter = violation.operations
            shorter[violation.culprit].outcome = .unknown
            return explains(violation.order, shorter) ? nil : "not the shortest prefix"
        }
    }

    private func searchProblem<Rules: SearchRules>(_ rules: Rules, _ operations: Operations, _ expected: Bool)
        -> String?
    {
        let searches: [(name: String, search: any OrderSearch)] = [
            ("brief", DepthFirstSearch(rules, isBrief: true)), ("thorough", DepthFirstSearch(rules, isBrief: false)),
            ("lenient", SweepSearch(rules, .lenient, stepsPerPath: 5000)),
            ("thrifty", SweepSearch(rules, .thrifty, stepsPerPath: 5000)),
        ]
        for (name, search) in searches {
            let isRight =
                switch search.run(until: 5000, capacity: .max) {
                case .found(let order): explains(order.map { rules.schedule.indexes[$0] }, operations)
                case .refuted: !expected
                case .inconclusive: name != "thorough"
                case nil: true
                }
            if !isRight { return "the \(name) search with \(Rules.self) is wrong" }
        }
        guard expected else { return nil }
        for start in stride(from: 1, to: rules.schedule.answered, by: 2) {
            guard let window = rules.window(around: start..<start + 4) else { continue }
            if case .refuted = SweepSearch(window, .lenient, stepsPerPath: 5000).run(until: 5000, capacity: .max) {
                return "a window is wrong"
            }
        }
        return nil
    }

    /// Checks an order by the definition.
    private func explains(_ order: [Int], _ operations: Operations) -> Bool {
        var state = model.initialState
        var latest = UInt64.min
        for operation in order.map({ operations[$0] }) {
            let answer = model.apply(operation.call, to: &state)
            latest = max(latest, operation.invoked)
            if case .answered(let given, let time) = operation.outcome, given != answer || time < latest {
                return false
            }
        }
        let placed = Set(order)
        return placed.count == order.count
            && operations.indices.allSatisfy { placed.contains($0) || operations[$0].returned == nil }
    }
}

extension TestRandom {
    fileprivate mutating func text(_ texts: [String]) -> String { texts[below(texts.count)] }

    fileprivate mutating func registerCall(_ texts: [String], swaps: Bool) -> RegisterModel.Call {
        switch below(swaps ? 14 : 10) {
        case 0..<5: .read
        case 5..<9: .write(text(texts))
        case 9: .delete
        default: .compareAndSet(expected: below(5) == 0 ? nil : text(texts), new: text(texts))
        }
    }
}

extension CheckerComparison<RegisterModel> {
    static func register(initial: String?, swaps: Bool) -> Self {
        Self(model: RegisterModel(initialValue: initial), makeCall: { $0.registerCall($1, swaps: swaps) }) {
            TextRules($0.map { TextCall($0.call, $0.answer) }, Schedule($0), initial: initial, isList: false)
        }
    }
}

extension CheckerComparison<JepsenModel> {
    static func strings(swaps: Bool) -> Self {
        func call(_ random: inout TestRandom, _ texts: [String]) -> JepsenModel.Call {
            switch random.below(10) {
            case 0..<3: .get
            case 3..<7: .append(random.text(texts))
            default: .register(random.registerCall(texts, swaps: swaps))
            }
        }
        return Self(model: JepsenModel(), makeCall: call) {
            TextRules($0.map { TextCall($0.call, $0.answer) }, Schedule($0), initial: nil, isList: false)
        }
    }
}

extension CheckerComparison<ListModel> {
    static var list: Self {
        Self(model: ListModel(), makeCall: { $0.below(3) == 0 ? .read : .append($0.text($1)) }) {
            TextRules(TextCall.calls(ofList: $0), Schedule($0), initial: "", isList: true)
        }
    }
}

extension CheckerComparison<CounterModel> {
    static func counter(steps: [Int]) -> Self {
        let call: (inout TestRandom, [String]) -> CounterModel.Call = { random, _ in
            random.below(3) == 0 ? .read : .add(steps[random.below(steps.count)])
        }
        return Self(model: CounterModel(), makeCall: call)
    }
}

/// A user's model: a queue. A call with a text adds it, and one without takes the oldest.
struct QueueModel: SequentialModel {
    var initialState: [String] { [] }

    func apply(_ call: String?, to state: inout [String]) -> String? {
        guard let call else { return state.isEmpty ? nil : state.removeFirst() }
        state.append(call)
        return nil
    }
}

extension CheckerComparison<QueueModel> {
    static var queue: Self { Self(model: QueueModel(), makeCall: { $0.below(2) == 0 ? nil : $0.text($1) }) }
}
