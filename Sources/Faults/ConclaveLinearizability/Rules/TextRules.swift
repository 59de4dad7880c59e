/// A `TextCall` in numbers. Equal values have equal effects.
struct TextOperation: Hashable {
    enum Kind {
        case equals, isBlank, differs, write, swap, append, neverFits
        /// An append whose text is in no observed value.
        case spoil
    }

    var kind: Kind
    /// The index of the value that it compares the state with, or of the appended piece.
    var operand = 0
    /// The state after a write or a swap.
    var result = TextState.unobserved
    /// The length that the state must have before an append, or -1.
    var length = -1

    var observed: Int? { kind == .equals || kind == .differs || kind == .swap ? operand : nil }
    var isWrite: Bool { kind == .write || kind == .swap }

    /// Leaves the piece of an append to the caller.
    init(_ call: TextCall, _ values: ObservedValues) {
        switch call {
        case .equals(let text):
            kind = .equals
            operand = values.index(of: text)
        case .isBlank: kind = .isBlank
        case .differs(let text):
            kind = .differs
            operand = values.index(of: text)
        case .write(let text):
            kind = .write
            result = values.state(of: text)
        case .swap(let old, let new):
            kind = .swap
            operand = values.index(of: old)
            result = values.state(of: new)
        case .append(_, let before):
            kind = .append
            length = before ?? -1
        case .neverFits: kind = .neverFits
        }
    }
}

/// The rules for registers, lists and Jepsen's strings. They know the whole history in advance: which values are
/// observed, until when, and which writes can produce them.
struct TextRules: SearchRules {
    let schedule: Schedule
    let initialState: TextState
    private(set) var groups: UnknownGroups
    var hasLargeStates: Bool { false }
    let firstImpossible: Int?

    private let calls: [TextCall]
    private let values: ObservedValues
    private let observers: Observers
    private let pieces: AppendedPieces
    private let operations: [TextOperation]
    private let isList: Bool
    /// Whether an answer can depend on a state that no operation observes: a list's length, or a swap that failed.
    private let usesUnobservedStates: Bool
    /// The last level of each group, or -1 for a group of swaps.
    private var lifetimes = RangeMaximum([])
    /// The groups of writes and swaps by the value that they write, and of swaps by the value that they expect.
    private var groupsWriting: [Int: [Int]] = [:]
    private var groupsExpecting: [Int: [Int]] = [:]

    /// `calls` are in the order of the history.
    init(_ calls: [TextCall], _ schedule: Schedule, initial: String?, isList: Bool) {
        let values = ObservedValues(calls)
        var operations = schedule.indexes.map { TextOperation(calls[$0], values) }
        initialState = values.state(of: initial)
        let starts = [initialState] + operations.lazy.filter(\.isWrite).map(\.result)
        let isUnrepeatable = Observers.unrepeatable(values, starts: starts, calls)
        observers = Observers(operations, schedule, isUnrepeatable: isUnrepeatable)
        pieces = AppendedPieces(calls, initial: initial, values, observers)
        for (number, index) in schedule.indexes.enumerated() {
            guard let piece = calls[index].appended.map(pieces.sorted.index) else { continue }
            if pieces.lastObservers[piece] < 0 {
                operations[number].kind = .spoil
            } else {
                operations[number].operand = piece
            }
        }
        usesUnobservedStates = isList || operations.contains { $0.kind == .differs }
        var isProducible = pieces.isProducible
        for start in starts {
            if let value = values.index(of: start), value != ObservedValues.absent { isProducible[value] = true }
        }
        firstImpossible = operations[..<schedule.answered].firstIndex { operation in
            guard operation.kind != .differs, let value = operation.observed else {
                return operation.kind == .neverFits
            }
            return value != ObservedValues.absent && !isProducible[value]
        }
        self.calls = calls
        self.schedule = schedule
        self.values = values
        self.operations = operations
        self.isList = isList
        groups = UnknownGroups(schedule) { _ -> (Int, Int)? in nil }
        groupUnknownOperations()
    }

    // MARK: Steps

    func step(_ number: Int, from state: TextState) -> TextState? {
        let operation = operations[number]
        switch operation.kind {
        case .equals: return values.index(of: state) == operation.operand ? state : nil
        case .isBlank: return state.isBlank ? state : nil
        case .differs: return values.index(of: state) != operation.operand ? state : nil
        case .write: return operation.result
        case .swap: return values.index(of: state) == operation.operand ? operation.result : nil
        case .neverFits: return nil
        case .append, .spoil:
            guard operation.length < 0 || operation.length == state.length else { return nil }
            if operation.kind == .append {
                let after = values.appending(pieces.sorted.texts[operation.operand], to: state)
                if !after.values.isEmpty { return after }
                if pieces.requiredBy[operation.operand] != nil { return nil }
            }
            return TextState(values: 0..<0, length: isList ? state.length + 4 : 0)
        }
    }

    func areTwins(_ first: Int, _ second: Int) -> Bool { operations[first] == operations[second] }

    func isForced(_ number: Int, in state: TextState, _ frontier: Frontier) -> Bool {
        let operation = operations[number]
        switch operation.kind {
        // These change no state, so they can be moved to the front of any order.
        case .equals, .isBlank, .differs: return true
        case .swap, .append, .neverFits: return false
        // A write can be moved to the front together with its reads, if these are all open and nothing else can observe
        // its text. At its old place, only appends followed until the next write, and they fit any state. At the front,
        // it replaces one unobserved state with another.
        case .write, .spoil:
            let result = operation.result
            guard state == .unobserved, !usesUnobservedStates, !result.isBlank,
                observers.lastArrivals[result.values] <= frontier.level
            else { return false }
            return result.values.isEmpty
                || frontier.open.allSatisfy { other in
                    guard let value = operations[other].observed, result.values.contains(value) else { return true }
                    return operations[other].kind == .equals && value == values.index(of: result)
                }
        }
    }

    /// A step is a dead end if it leaves the way to an unrepeatable value that a remaining operation reads. The state
    /// is on that way, so the value's only beginning has been used. A list's step is also a dead end if the list
    /// becomes too long for the next return.
    func isDeadEnd(_ number: Int, from state: TextState, to after: TextState, _ frontier: Frontier) -> Bool {
        if isList, number != frontier.level, after.length > listLength(before: frontier.level) { return true }
        guard !state.values.isEmpty, state.length > 0 || isList, after != state else { return false }
        let all = state.values
        let kept = operations[number].isWrite || after.values.isEmpty ? all.lowerBound..<all.lowerBound : after.values
        let arrivals = observers.lastUnrepeatableArrivals
        let last = max(arrivals[all.lowerBound..<kept.lowerBound], arrivals[kept.upperBound..<all.upperBound])
        if last < 0 || last > frontier.level { return last >= 0 }
        return frontier.open.contains { other in
            guard other != number, operations[other].kind != .differs, let value = operations[other].observed else {
                return false
            }
            return all.contains(value) && !kept.contains(value) && observers.isUnrepeatable[value]
        }
    }

    private func listLength(before number: Int) -> Int {
        let operation = operations[number]
        return operation.kind == .equals ? values.lengths[operation.operand] : operation.length
    }

    /// A state is unobserved once all operations that observe one of its values are placed.
    func simplify(_ state: inout TextState, _ frontier: Frontier) {
        let values = state.values
        guard !values.isEmpty, state.length > 0, observers.lastArrivals[values] <= frontier.level,
            !frontier.open.contains(where: { operations[$0].observed.map(values.contains) == true })
        else { return }
        state = TextState(values: 0..<0, length: isList ? state.length : 0)
    }

    func suspect(in state: TextState) -> Int? { state.values.first.map { observers.lastReaders[$0] } }

    /// Starts at the last write before the levels, which hides all that returned before its invocation. Operations that
    /// overlap that write may be before it, so they lose their conditions. From the write on, an order of the whole
    /// history then passes through the same states. The end is cut as for a prefix.
    func window(around levels: Range<Int>) -> Self? {
        let levels = levels.clamped(to: 0..<schedule.answered)
        guard let write = operations[..<levels.lowerBound].lastIndex(where: \.isWrite) else { return nil }
        var kept: [(call: TextCall, invoked: UInt64, returned: UInt64?)] = []
        for number in schedule.firstLevels[write]..<operations.count
        where schedule.firstLevels[number] < levels.upperBound {
            var call = calls[schedule.indexes[number]]
            if number < levels.upperBound, schedule.firstLevels[number] <= write {
                if case .swap(_, let new) = call { call = .write(new) }
                guard operations[number].isWrite || call.appended != nil else { continue }
            }
            kept.append((call, UInt64(schedule.firstLevels[number]), number < levels.upperBound ? UInt64(number) : nil))
        }
        kept.sort { $0.invoked < $1.invoked }
        let times = kept.map { ($0.invoked, $0.returned) }
        return TextRules(kept.map(\.call), Schedule(times: times), initial: nil, isList: false)
    }

    // MARK: Unknown outcomes

    private mutating func groupUnknownOperations() {
        let grouped = UnknownGroups(schedule) { (operations[$0], lastLevel(of: operations[$0])) }
        groups = grouped
        var lastLevels = grouped.lastLevels
        for (group, members) in grouped.members.enumerated() {
            let operation = operations[members[0]]
            if operation.isWrite, let value = values.index(of: operation.result) {
                groupsWriting[value, default: []].append(group)
            }
            if operation.kind == .swap {
                groupsExpecting[operation.operand, default: []].append(group)
                lastLevels[group] = -1
            }
        }
        lifetimes = RangeMaximum(lastLevels)
    }

    /// The level after which no order needs this unknown operation.
    ///
    /// If a reader cannot do without it, it is placed before that reader. Otherwise, once nothing can observe its text,
    /// it only leads to unobserved states until the next write. An order stays valid without it, unless an answer
    /// depends on such a state.
    private func lastLevel(of operation: TextOperation) -> Int {
        switch operation.kind {
        case .equals, .isBlank, .differs, .neverFits: return -1
        case .spoil: return usesUnobservedStates ? .max : -1
        case .append:
            let piece = operation.operand
            return pieces.requiredBy[piece] ?? (usesUnobservedStates ? .max : pieces.lastObservers[piece])
        case .write, .swap:
            if operation.result.isBlank { return .max }
            if let value = operation.result.values.first, observers.isUnrepeatable[value] {
                if observers.lastReaders[value] >= 0 { return observers.lastReaders[value] }
            }
            return usesUnobservedStates ? .max : observers.lastReturns[operation.result.values]
        }
    }

    /// A write can only start a chain, because it hides all that is before it.
    func propose(_ proposal: inout Proposal, in state: TextState, _ frontier: Frontier) {
        let level = frontier.level
        let value = values.index(of: state)
        if isList, state.length >= listLength(before: level) { return }
        // A swap that failed fits after any change, so its chain has one operation.
        let needsAnyChange =
            proposal.isFirst
            && frontier.open.contains { operations[$0].kind == .differs && operations[$0].operand == value }
        guard values.sorted != nil || needsAnyChange else { return proposeWanted(&proposal, value, frontier) }
        let swaps = value.flatMap { groupsExpecting[$0] } ?? []
        let others = lifetimes.indexes(in: 0..<groups.begun(at: level), atLeast: level)
        proposal.steps += swaps.count + 2 * others.count
        proposal.groups = swaps.filter { groups.isLive($0, at: level) }
        for group in others where proposal.isFirst || operations[groups.members[group][0]].kind != .write {
            proposal.groups.append(group)
        }
    }

    /// Without appends, a chain must end in a value that an open operation reads. Follows the swaps back from those.
    private func proposeWanted(_ proposal: inout Proposal, _ current: Int?, _ frontier: Frontier) {
        var wanted: [Int] = []
        func want(_ value: Int) {
            proposal.steps += 1 + wanted.count / 64
            if value != current, groupsWriting[value] != nil, !wanted.contains(value) { wanted.append(value) }
        }
        for number in frontier.open {
            let operation = operations[number]
            if operation.kind == .equals || operation.kind == .swap { want(operation.operand) }
            if operation.kind == .isBlank { [0, ObservedValues.absent].forEach(want) }
        }
        var done = 0
        while done < wanted.count {
            for group in groupsWriting[wanted[done]] ?? [] {
                proposal.steps += 1
                guard groups.isLive(group, at: frontier.level) else { continue }
                let operation = operations[groups.members[group][0]]
                if operation.kind == .write ? proposal.isFirst : operation.operand == current {
                    proposal.groups.append(group)
                }
                if operation.kind == .swap { want(operation.operand) }
            }
            done += 1
        }
    }
}
