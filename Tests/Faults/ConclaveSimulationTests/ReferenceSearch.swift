import ConclaveLinearizability

/// A simpler search for an order that explains one key's answers, to compare the checker with.
///
/// The calls and returns are in a linked list, by time. Placed operations are removed from it. The candidates for the
/// next place are the calls before the first return that is left, because they were invoked before any remaining
/// operation returned. If none fits, the search backtracks.
struct ReferenceSearch<Model: SequentialModel> {
    enum Outcome {
        /// An order of all answered operations, and of some with an unknown outcome.
        case placedAll([Int])
        /// No such order exists. `blocked` has the latest return that the search could not pass.
        case exhausted(blocked: Int)
        case limitReached
    }

    /// The last operation placed, if its outcome is unknown. See `isUseful`.
    private struct Pending: Hashable {
        var operation: Int
        var stateBefore: Model.State
    }

    /// The state of the search, without the set of placed unknown operations.
    private struct Configuration: Hashable {
        var placed: OperationSet
        var state: Model.State
        var pending: Pending?
    }

    /// Dead-end configurations. Placing more unknown operations cannot rescue one.
    private struct Searched {
        private var usedUp: [Configuration: [OperationSet]] = [:]
        private(set) var count = 0
        var isEmpty: Bool { count == 0 }

        func covers(_ configuration: Configuration, using unknown: OperationSet) -> Bool {
            usedUp[configuration]?.contains { $0.isSubset(of: unknown) } == true
        }

        mutating func insert(_ configuration: Configuration, using unknown: OperationSet) {
            usedUp[configuration, default: []].append(unknown)
            count += 1
        }
    }

    private struct Placement {
        var operation: Int
        var stateBefore: Model.State
        var pendingBefore: Pending?
        var candidates: Candidates
        /// True for a read. Placing a read as soon as it fits loses no solution, so there is no alternative to try.
        var isForced: Bool
    }

    /// Calls with an unknown outcome are tried last, because most need no place.
    private enum Candidates { case answered, unknown }

    private let model: Model
    private let operations: [RecordedOperation<Model>]
    /// For an operation with an unknown outcome: the previous one with the same call and an unknown outcome, or -1. The
    /// two are interchangeable, so the earlier one is always placed first.
    private let twins: [Int]

    /// The index of each operation among the answered ones, or among the unknown ones.
    private let ranks: [Int]
    /// When each operation returned; `.max` if its outcome is unknown.
    private let returns: [UInt64]

    // The linked list. Entry 0 is its head. Operation `i` has its call at entry `2 i + 1` and its return at `2 i + 2`.
    private var next: [Int]
    private var previous: [Int]
    private var isPlaced: [Bool]
    private var answeredLeft: Int
    private var unknownLeft: Int

    /// - Parameter operations: of one key, in the order of their invocations, without failed ones.
    init(_ model: Model, _ operations: [RecordedOperation<Model>]) {
        self.model = model
        self.operations = operations
        isPlaced = Array(repeating: false, count: operations.count)
        answeredLeft = operations.count { $0.returned != nil }
        unknownLeft = operations.count - answeredLeft
        twins = Self.twins(of: operations)
        returns = operations.map { $0.returned ?? .max }
        var counts = (answered: 0, unknown: 0)
        ranks = operations.map { operation in
            if operation.returned == nil {
                counts.unknown += 1
                return counts.unknown - 1
            }
            counts.answered += 1
            return counts.answered - 1
        }
        next = Array(repeating: 0, count: 2 * operations.count + 1)
        previous = next
        link(Self.entriesInOrder(operations))
    }

    private static func twins(of operations: [RecordedOperation<Model>]) -> [Int] {
        var latest: [Model.Call: Int] = [:]
        return operations.indices.map { index in
            guard operations[index].returned == nil else { return -1 }
            return latest.updateValue(index, forKey: operations[index].call) ?? -1
        }
    }

    /// The list entries, sorted by time. At equal times, calls come before returns.
    private static func entriesInOrder(_ operations: [RecordedOperation<Model>]) -> [Int] {
        var keys: [(time: UInt64, isReturn: Bool, entry: Int)] = []
        keys.reserveCapacity(2 * operations.count)
        for (index, operation) in operations.enumerated() {
            keys.append((operation.invoked, false, 2 * index + 1))
            if let returned = operation.returned { keys.append((returned, true, 2 * index + 2)) }
        }
        keys.sort { left, right in
            if left.time != right.time { return left.time < right.time }
            return left.isReturn == right.isReturn ? left.entry < right.entry : right.isReturn
        }
        return keys.map(\.entry)
    }

    private func isOpen(_ operation: Int) -> Bool { returns[operation] == .max }

    private mutating func link(_ entries: [Int]) {
        var last = 0
        for entry in entries {
            next[last] = entry
            previous[entry] = last
            last = entry
        }
        next[last] = 0
        previous[0] = last
    }

    // MARK: Searching

    mutating func run(_ limits: LinearizabilityChecker<Model>.Limits) -> Outcome {
        var state = model.initialState
        var pending: Pending?
        var placed = OperationSet()
        var unknown = OperationSet()
        var searched = Searched()
        var stack: [Placement] = []
        var candidates = Candidates.answered
        var blocked: Int?
        var steps = 0
        var entry = next[0]
        while answeredLeft > 0 {
            steps += 1
            if steps > limits.steps || searched.count > limits.configurations { return .limitReached }
            if entry != 0, entry & 1 == 1 {
                let operation = entry >> 1
                guard let after = tryPlacing(operation, in: state, pending, candidates) else {
                    entry = next[entry]
                    continue
                }
                let pendingAfter =
                    candidates == .unknown ? Pending(operation: operation, stateBefore: state) : nil
                let isForced = candidates == .answered && model.isReadOnly(operations[operation].call)
                insert(operation, &placed, &unknown)
                if !isForced, !searched.isEmpty {
                    let configuration = Configuration(placed: placed, state: after, pending: pendingAfter)
                    if searched.covers(configuration, using: unknown) {
                        remove(operation, &placed, &unknown)
                        entry = next[entry]
                        continue
                    }
                }
                stack.append(
                    Placement(
                        operation: operation,
                        stateBefore: state,
                        pendingBefore: pending,
                        candidates: candidates,
                        isForced: isForced
                    )
                )
                state = after
                pending = pendingAfter
                candidates = .answered
                lift(operation)
                entry = next[0]
                continue
            }
            if candidates == .answered, unknownLeft > 0 {
                candidates = .unknown
                entry = next[0]
                continue
            }
            blocked = later(blocked, (entry >> 1) - 1)
            var last: Placement
            repeat {
                guard let popped = stack.popLast() else { return .exhausted(blocked: blocked ?? 0) }
                last = popped
                // Record the dead end. Doing so earlier would not help: a configuration cannot recur deeper in its own
                // search, where more operations are placed.
                if !last.isForced {
                    searched.insert(Configuration(placed: placed, state: state, pending: pending), using: unknown)
                }
                unlift(last.operation)
                remove(last.operation, &placed, &unknown)
                state = last.stateBefore
                pending = last.pendingBefore
            } while last.isForced
            candidates = last.candidates
            entry = next[2 * last.operation + 1]
        }
        return .placedAll(stack.map(\.operation))
    }

    private func later(_ old: Int?, _ new: Int) -> Int {
        guard let old else { return new }
        return (returns[old], old) > (returns[new], new) ? old : new
    }

    /// The state after the operation; nil if it cannot be next.
    private func tryPlacing(
        _ index: Int,
        in state: Model.State,
        _ pending: Pending?,
        _ candidates: Candidates
    ) -> Model.State? {
        guard isOpen(index) == (candidates == .unknown) else { return nil }
        var expected: Model.Answer?
        if case .answered(let answer, _) = operations[index].outcome {
            expected = answer
        } else {
            let twin = twins[index]
            if twin >= 0, !isPlaced[twin] { return nil }
        }
        var after = state
        let answer = model.apply(operations[index].call, to: &after)
        if let expected {
            guard answer == expected else { return nil }
        } else if after == state {
            return nil  // An unknown operation with no effect need not be placed.
        }
        if let pending, !isUseful(pending, before: index, expected, after) { return nil }
        return after
    }

    /// Whether the pending operation had to be placed right before the operation `index`.
    ///
    /// A call with an unknown outcome may take effect at any time or never, so it is placed as late as possible. The
    /// search only needs to find one canonical order. That order has as few of these calls as possible, places each as
    /// late as possible, and keeps commuting neighbours in invocation order.
    private func isUseful(
        _ pending: Pending,
        before index: Int,
        _ expected: Model.Answer?,
        _ after: Model.State
    ) -> Bool {
        var swapped = pending.stateBefore
        let answer = model.apply(operations[index].call, to: &swapped)
        if let expected, answer != expected { return true }
        if swapped == after { return false }  // The pending operation makes no difference.
        if expected == nil, index > pending.operation { return true }
        _ = model.apply(operations[pending.operation].call, to: &swapped)
        return swapped != after  // If the states are equal, the pending operation can come later.
    }

    private func insert(_ operation: Int, _ placed: inout OperationSet, _ unknown: inout OperationSet) {
        if isOpen(operation) { unknown.insert(ranks[operation]) } else { placed.insert(ranks[operation]) }
    }

    private func remove(_ operation: Int, _ placed: inout OperationSet, _ unknown: inout OperationSet) {
        if isOpen(operation) { unknown.remove(ranks[operation]) } else { placed.remove(ranks[operation]) }
    }

    private mutating func lift(_ operation: Int) {
        isPlaced[operation] = true
        remove(2 * operation + 1)
        if !isOpen(operation) {
            remove(2 * operation + 2)
            answeredLeft -= 1
        } else {
            unknownLeft -= 1
        }
    }

    /// Undoes `lift`. Operations must be restored in reverse order.
    private mutating func unlift(_ operation: Int) {
        isPlaced[operation] = false
        if !isOpen(operation) {
            restore(2 * operation + 2)
            answeredLeft += 1
        } else {
            unknownLeft += 1
        }
        restore(2 * operation + 1)
    }

    private mutating func remove(_ entry: Int) {
        next[previous[entry]] = next[entry]
        previous[next[entry]] = previous[entry]
    }

    private mutating func restore(_ entry: Int) {
        next[previous[entry]] = entry
        previous[next[entry]] = entry
    }
}
