import ConclaveCollections

/// The rules for any model. They only know what `SequentialModel` tells.
struct ModelRules<Model: SequentialModel>: SearchRules {
    /// Whether no calls lead from a state to one in which the operation gets its answer.
    typealias Overshoot = (Model.State, RecordedOperation<Model>) -> Bool

    let schedule: Schedule
    let groups: UnknownGroups
    var initialState: Model.State { model.initialState }
    var hasLargeStates: Bool { true }
    var firstImpossible: Int? { nil }

    private let model: Model
    private let calls: [Model.Call]
    private let answers: [Model.Answer]
    private let isReadOnly: [Bool]
    private let overshoots: ((Model.State, Int) -> Bool)?
    /// The members of all groups, in the order of their invocations.
    private let unknown: [(operation: Int, group: Int)]

    init(_ model: Model, _ operations: [RecordedOperation<Model>], overshoots: Overshoot? = nil) {
        let schedule = Schedule(operations)
        let calls = schedule.indexes.map { operations[$0].call }
        let isReadOnly = calls.map(model.isReadOnly)
        let groups = UnknownGroups(schedule) { isReadOnly[$0] ? nil : (calls[$0], .max) }
        answers = schedule.indexes.compactMap { operations[$0].answer }
        unknown = groups.members.enumerated().flatMap { group, members in members.map { ($0, group) } }.sorted(by: <)
        self.overshoots = overshoots.map { test in { test($0, operations[schedule.indexes[$1]]) } }
        self.model = model
        self.schedule = schedule
        self.calls = calls
        self.isReadOnly = isReadOnly
        self.groups = groups
    }

    func step(_ operation: Int, from state: Model.State) -> Model.State? {
        var state = state
        let answer = model.apply(calls[operation], to: &state)
        return operation >= answers.count || answer == answers[operation] ? state : nil
    }

    /// A read that fits can be moved to the front of any order, because no other operation notices.
    func isForced(_ operation: Int, in state: Model.State, _ frontier: Frontier) -> Bool { isReadOnly[operation] }

    func areTwins(_ first: Int, _ second: Int) -> Bool {
        calls[first] == calls[second] && answers[first] == answers[second]
    }

    func isDeadEnd(_ operation: Int, from state: Model.State, to after: Model.State, _ frontier: Frontier) -> Bool {
        operation != frontier.level && overshoots?(after, frontier.level) == true
    }

    func simplify(_ state: inout Model.State, _ frontier: Frontier) {}

    func propose(_ proposal: inout Proposal, in state: Model.State, _ frontier: Frontier) {
        let begun = groups.begun(at: frontier.level)
        guard proposal.isBrief, begun > 16 else {
            proposal.groups = (0..<begun).reversed()
            return
        }
        // A call that times out usually takes effect soon or never.
        let invoked = unknown.indices.partitioningIndex { schedule.firstLevels[unknown[$0].operation] > frontier.level }
        for (_, group) in unknown[..<invoked].suffix(6).reversed() where !proposal.groups.contains(group) {
            proposal.groups.append(group)
        }
        proposal.isComplete = false
    }

    func suspect(in state: Model.State) -> Int? { nil }

    func window(around levels: Range<Int>) -> Self? { nil }
}

extension ModelRules<CounterModel> {
    /// If no call subtracts and their sum does not wrap around, the counter never returns to an earlier value.
    init(counting operations: [RecordedOperation<CounterModel>]) {
        var sum = 0
        let onlyGrows = operations.allSatisfy { operation in
            guard case .add(let step) = operation.call else { return true }
            sum &+= step
            return step >= 0 && sum >= 0
        }
        let overshoots: Overshoot = { state, operation in
            guard let answer = operation.answer else { return false }
            if case .add(let step) = operation.call { return state > answer &- step }
            return state > answer
        }
        self.init(CounterModel(), operations, overshoots: onlyGrows ? overshoots : nil)
    }
}
