/// What a search knows about the calls and answers of one key. Operations have the numbers of `Schedule`.
///
/// A search proceeds in *moves*. A move places a *chain* of unknown operations, which is usually empty, then one
/// answered operation, and then all that are forced. If the remaining operations have an order, they have one with the
/// fewest unknown operations and, among those, the shortest first chain. A pruning is exact if it keeps the first move
/// of one such order.
protocol SearchRules {
    /// Equal states must give equal answers to all operations that are not placed.
    associatedtype State: Hashable

    var schedule: Schedule { get }
    var groups: UnknownGroups { get }
    var initialState: State { get }
    /// Whether a search should rather compute old states again than keep them. If so, `simplify` must do nothing.
    var hasLargeStates: Bool { get }
    /// The first answered operation that is known to fit no state that the calls can produce.
    var firstImpossible: Int? { get }

    /// The state after an operation; nil if it cannot be placed in this state.
    func step(_ operation: Int, from state: State) -> State?
    /// Whether placing the operation now loses no order, provided that `step` allows it.
    func isForced(_ operation: Int, in state: State, _ frontier: Frontier) -> Bool
    /// Whether two answered operations have the same effect and fit the same states.
    func areTwins(_ first: Int, _ second: Int) -> Bool
    /// Whether a step certainly makes a later operation impossible. `frontier` is from before the step.
    func isDeadEnd(_ operation: Int, from state: State, to after: State, _ frontier: Frontier) -> Bool
    /// Forgets what no remaining operation can observe.
    func simplify(_ state: inout State, _ frontier: Frontier)
    /// Finds the groups of unknown operations that may start or continue a chain.
    func propose(_ proposal: inout Proposal, in state: State, _ frontier: Frontier)
    /// A guess at the operation that keeps a search from leaving this state.
    func suspect(in state: State) -> Int?
    /// A short history around these levels that has an order if the whole one has; nil if the rules cannot cut one.
    func window(around levels: Range<Int>) -> Self?
}

/// A request for groups of unknown operations, and its result.
struct Proposal {
    /// Whether the chain is still empty.
    let isFirst: Bool
    /// Whether unlikely groups may be left out.
    let isBrief: Bool
    /// Live groups, the most promising first.
    var groups: [Int] = []
    var isComplete = true
    var steps = 1
}

extension SearchRules {
    /// The state after the open operation at `index`; nil if no order needs it to be next.
    func advance(_ index: Int, from state: State, _ frontier: Frontier, steps: inout Int) -> State? {
        let operation = frontier.open[index]
        steps += 1
        guard let after = step(operation, from: state) else { return nil }
        steps += 1 + frontier.open.count / 16
        // Of two open twins, the one that returns first goes first. Exchanging them in an order changes no answer, and
        // the later return allows every place that the earlier one does.
        for earlier in 0..<index where areTwins(frontier.open[earlier], operation) { return nil }
        return isDeadEnd(operation, from: state, to: after, frontier) ? nil : after
    }

    /// The state after a member of the group; nil if no order needs one to be next.
    func advance(group: Int, from state: State, _ frontier: Frontier, steps: inout Int) -> State? {
        let operation = groups.members[group][0]
        steps += 2 + frontier.open.count / 16
        // An order stays valid without an unknown operation that has no effect.
        guard let after = step(operation, from: state), after != state else { return nil }
        return isDeadEnd(operation, from: state, to: after, frontier) ? nil : after
    }

    /// Places all forced operations. `record` receives each one, and `Frontier.arrived` from before it.
    func settle(_ state: inout State, _ frontier: inout Frontier, steps: inout Int, record: (Int, Int) -> Void) {
        var hasPlaced = true
        while hasPlaced {
            hasPlaced = false
            simplify(&state, frontier)
            steps += 1 + frontier.open.count / 2
            // Backwards, so that the index stays in range.
            for index in frontier.open.indices.reversed() {
                let operation = frontier.open[index]
                guard isForced(operation, in: state, frontier), let after = step(operation, from: state) else {
                    continue
                }
                record(operation, frontier.arrived)
                frontier.place(at: index)
                state = after
                hasPlaced = true
            }
        }
    }
}

/// A search for an order that can be interrupted.
protocol OrderSearch: AnyObject {
    /// The steps taken so far.
    var steps: Int { get }
    /// The highest level reached.
    var furthest: Int { get }
    /// Its memory, in the unit of `Limits.configurations`.
    var size: Int { get }

    /// Returns nil soon after `steps` reaches `end`, or `size` exceeds `capacity`. Do not call it again after an
    /// outcome.
    func run(until end: Int, capacity: Int) -> SearchOutcome?
}

enum SearchOutcome {
    /// An order of all answered operations, and of some with an unknown outcome.
    case found([Int])
    /// No order exists.
    case refuted
    /// This search cannot tell.
    case inconclusive
}
