/// What is known about one key's history.
enum Decision {
    /// An order that explains it, as indexes in the history.
    case linearizable([Int])
    /// No order does.
    case violated(ViolationHint)
    /// The steps ran out, or the observer stopped the search.
    case interrupted
    /// More steps would not help.
    case outOfMemory
}

/// Where to look for the first return that no order explains. Returns are numbered as in `Schedule`.
struct ViolationHint {
    /// An order explains this many returns.
    var explained = 0
    /// A guess.
    var suspect: Int?
}

/// What a search may spend.
struct Budget {
    /// The steps that are left.
    var steps: Int
    let configurations: Int
    /// Called after each turn. The search stops if it returns false.
    let observer: (_ stepsLeft: Int, _ explained: Int) -> Bool
}

/// Lets several searches take turns on one key, until one of them decides it. Turns count steps, so the result does not
/// depend on the machine.
///
/// A brief depth-first search decides most histories alone. The others only run while it is stuck.
struct SearchTeam<Rules: SearchRules> {
    private enum Role: CaseIterable {
        case brief
        /// A lenient sweep of a window around the place where the brief search is stuck.
        case local
        case lenient, thrifty
        /// A depth-first search that leaves out nothing.
        case thorough

        /// A search that advances gets this many times as many turns. The brief one keeps the turn.
        var discount: Int {
            switch self {
            case .brief: .max
            case .local: 1
            case .lenient, .thorough: 16
            case .thrifty: 8
            }
        }
    }

    private struct Member {
        let role: Role
        /// Nil before its first turn, and after it has given up.
        var search: (any OrderSearch)?
        var hasGivenUp = false
        /// The member with the lowest charge has the next turn.
        var charge = 0
    }

    private let rules: Rules
    private let stepsPerPath: Int
    private var members = Role.allCases.map { Member(role: $0) }
    private var hint = ViolationHint()
    private var needsThoroughSearch = false
    /// The middle of the local search's window, and the levels on each side of it.
    private var window = (level: 0, reach: 8)

    static func decide(_ rules: Rules, _ budget: inout Budget) -> Decision {
        if let impossible = rules.firstImpossible { return .violated(ViolationHint(suspect: impossible)) }
        var team = SearchTeam(rules: rules, stepsPerPath: min(1_000_000, budget.steps / 32))
        while let index = team.next {
            guard budget.steps > 0 else { return .interrupted }
            if let decision = team.takeTurn(index, &budget) { return decision }
            guard budget.observer(budget.steps, team.hint.explained) else { return .interrupted }
        }
        return .outOfMemory
    }

    private init(rules: Rules, stepsPerPath: Int) {
        self.rules = rules
        self.stepsPerPath = stepsPerPath
    }

    private var next: Int? {
        members.indices.filter { !members[$0].hasGivenUp && isUseful(members[$0].role) }.min {
            members[$0].charge < members[$1].charge
        }
    }

    private func isUseful(_ role: Role) -> Bool {
        switch role {
        case .brief, .thrifty: true
        case .local: window.reach < window.level
        case .lenient: rules.groups.count > 0
        case .thorough: needsThoroughSearch
        }
    }

    private func makeSearch(_ role: Role) -> (any OrderSearch)? {
        switch role {
        case .brief, .thorough: DepthFirstSearch(rules, isBrief: role == .brief)
        case .local:
            rules.window(around: window.level - window.reach..<window.level + window.reach).map {
                SweepSearch($0, .lenient, stepsPerPath: stepsPerPath)
            }
        case .lenient: SweepSearch(rules, .lenient, stepsPerPath: stepsPerPath)
        case .thrifty: SweepSearch(rules, .thrifty, stepsPerPath: stepsPerPath)
        }
    }

    private mutating func takeTurn(_ index: Int, _ budget: inout Budget) -> Decision? {
        let role = members[index].role
        let steps = members[index].search?.steps ?? 0
        let level = members[index].search?.furthest ?? 0
        // Cutting a window takes a pass over the history.
        let setup =
            role == .local && members[index].search == nil
            ? rules.schedule.unknown.count * 4 + rules.schedule.answered / 32 : 0
        guard let search = members[index].search ?? makeSearch(role) else {
            giveUp(index)
            return nil
        }
        members[index].search = search
        let capacity = budget.configurations - (size - search.size)
        let outcome = search.run(until: steps + min(budget.steps, 20_000), capacity: capacity)
        let spent = search.steps - steps + setup
        budget.steps -= spent
        if role != .lenient, role != .local { hint.explained = max(hint.explained, search.furthest) }
        if role == .brief, let search = search as? DepthFirstSearch<Rules> {
            hint.suspect = search.suspect
            needsThoroughSearch = !search.isComplete
            moveWindow(to: search.furthest)
        }
        switch outcome {
        case .found(let order): return .linearizable(order.map { [rules] in rules.schedule.indexes[$0] })
        case .refuted: return .violated(hint)
        case .inconclusive where role == .local:
            window.reach = 4 * window.reach
            members[index].search = nil
            members[index].charge += spent
        case .inconclusive: giveUp(index)
        case nil:
            let isAdvancing = (search.furthest - level) * 1000 >= spent
            members[index].charge += isAdvancing ? spent / role.discount : spent
        }
        if size > budget.configurations {
            let sizes = members.map { $0.search?.size ?? 0 }
            giveUp(sizes.indices.max { sizes[$0] < sizes[$1] } ?? index)
        }
        return nil
    }

    private mutating func moveWindow(to level: Int) {
        guard level != window.level else { return }
        window = (level, 8)
        for index in members.indices where members[index].role == .local { members[index].search = nil }
    }

    private var size: Int { members.reduce(0) { $0 + ($1.search?.size ?? 0) } }

    private mutating func giveUp(_ index: Int) {
        members[index].search = nil
        members[index].hasGivenUp = true
    }
}
