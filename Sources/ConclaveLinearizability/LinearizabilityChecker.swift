/// Decides whether a history is linearizable (Herlihy and Wing, 1990): whether running the calls one at a time could
/// have given the same answers.
///
/// Linearizability is local, so each key is checked on its own. The search is by Wing and Gong (1993), with Lowe's
/// memoisation (2017). Its limits count steps, not seconds, so that the result is the same on every machine.
public struct LinearizabilityChecker<Model: SequentialModel>: Sendable {
    /// Search limits per key, beyond which the result is `undecided`.
    public struct Limits: Hashable, Sendable {
        /// Steps of the search; 200 million by default, which take about a minute.
        public var steps: Int
        /// Configurations remembered; 4 million by default, of about 100 bytes each plus the state.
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

    /// Checks a history.
    public func check(_ history: History<Model>) -> LinearizabilityVerdict<Model> {
        var smallest: LinearizabilityViolation<Model>?
        var undecided: [String] = []
        for (key, operations) in Self.partitions(of: history) {
            var search = LinearizabilitySearch(model, operations)
            switch search.run(limits) {
            case .placedAll: break
            case .exhausted(let blocked):
                let violation = shortest(key, operations, blocked)
                if violation.operations.count < smallest?.operations.count ?? .max { smallest = violation }
            case .limitReached: undecided.append(key)
            }
        }
        if let smallest { return .violation(smallest) }
        return undecided.isEmpty ? .linearizable : .undecided(keys: undecided)
    }

    /// Bisects for the shortest failing prefix, since every prefix of a linearizable history is linearizable. All
    /// prefixes that end before `blocked` returns are known to pass.
    func shortest(
        _ key: String,
        _ operations: [RecordedOperation<Model>],
        _ blocked: Int
    ) -> LinearizabilityViolation<Model> {
        let returns = operations.indices.filter { operations[$0].returned != nil }.sorted {
            operations[$1].isReturnedAfter(operations[$0], tie: $1 > $0)
        }
        var passing = (returns.firstIndex(of: blocked) ?? 0) - 1
        var failing = returns.count - 1
        var order: [Int] = []
        while failing - passing > 1 || order.isEmpty {
            let middle = failing - passing > 1 ? (passing + failing) / 2 : passing
            if middle < 0 { break }
            var search = LinearizabilitySearch(model, Self.beginning(of: operations, to: returns[middle]))
            switch search.run(limits) {
            case .placedAll(let found): (passing, order) = (middle, found)
            case .exhausted: failing = middle
            // Treat an undecided prefix as passing, so that the reported prefix is known to fail.
            case .limitReached: passing = middle
            }
            if middle == passing, failing - passing <= 1 { break }
        }
        return LinearizabilityViolation(
            key: key,
            operations: Self.beginning(of: operations, to: returns[failing]),
            culprit: returns[failing],
            order: order,
            model: model
        )
    }

    /// Everything invoked before `last` returned. Operations still pending at that point get an unknown outcome.
    private static func beginning(
        of operations: [RecordedOperation<Model>],
        to last: Int
    ) -> [RecordedOperation<Model>] {
        let end = operations[last].returned ?? .max
        return operations.prefix { $0.invoked <= end }.enumerated().map { index, operation in
            guard index != last, operation.isReturnedAfter(operations[last], tie: index > last) else {
                return operation
            }
            var open = operation
            open.outcome = .unknown
            return open
        }
    }

    /// The operations of each key in the order of their invocations, without those that certainly had no effect.
    static func partitions(of history: History<Model>) -> [(String, [RecordedOperation<Model>])] {
        var partitions: [String: [RecordedOperation<Model>]] = [:]
        for operation in history.operations {
            if case .failed = operation.outcome { continue }
            if case .answered(_, let returned) = operation.outcome {
                precondition(operation.invoked <= returned, "an operation returned before it was invoked: \(operation)")
            }
            partitions[operation.key, default: []].append(operation)
        }
        return partitions.map { ($0.key, $0.value.sorted { $0.invoked < $1.invoked }) }.sorted { $0.0 < $1.0 }
    }
}

/// The result of a check.
public enum LinearizabilityVerdict<Model: SequentialModel>: Sendable {
    /// There is an order that explains every answer.
    case linearizable
    /// There is no such order. Of all keys that fail, this is the one with the fewest operations.
    case violation(LinearizabilityViolation<Model>)
    /// The search for these keys reached a limit, and no other key failed. Treat this as a failure.
    case undecided(keys: [String])

    /// True for `linearizable` only.
    public var isPass: Bool {
        if case .linearizable = self { true } else { false }
    }
}
