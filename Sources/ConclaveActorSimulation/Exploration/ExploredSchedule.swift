/// A departure from the usual order, in which the party that became ready last runs first and nothing goes wrong.
///
/// A run is determined by its seed and its decisions. They refer to a party's own progress and not to the run's steps,
/// so that most of them keep their meaning when others are removed.
enum Decision: Hashable {
    /// A party is about to take a turn. `offer` counts how often that turn was put off.
    struct Moment: Hashable {
        let party: UInt64
        let turn: Int
        let offer: Int
    }

    case runInstead(party: UInt64, Moment)
    case timerFirst(Moment)
    /// `point` counts the places before and after the party's sends.
    case interrupt(party: UInt64, point: Int)
    case fault(lane: Int, number: Int)

    var isFault: Bool { if case .fault = self { true } else { false } }
}

/// Makes and records the decisions of a run, or replays them.
struct ExploredSchedule {
    enum Choice {
        case run(index: Int)
        case timerFirst
    }

    /// The next timer or event.
    enum Timer {
        case mustWait
        case mayBeFirst
        /// It became due during a pause, and now races with the work that has waited too.
        case overdue
    }

    private struct Progress {
        var turn = 0
        var offer = 0
        var points = 0
        /// Nil until a schedule with priorities needs it.
        var priority: UInt64?
    }

    /// Each interruption needs a thread.
    private static let interruptionLimit = 32
    /// After this many steps in which some party was always ready, the parties may be polling. They then take turns.
    static let unfairSteps = 5_000
    /// How many steps a ready party waits at most before that.
    private static let patienceSteps = 2_000

    var cast = Cast()
    private(set) var decisions: [Decision] = []
    private(set) var pointCount = 0
    /// Nil in a replay.
    private var strategy: Strategy?
    private var script: Set<Decision> = []
    private var admitsAllFaults = false
    private var replacements: [Decision.Moment: UInt64] = [:]
    private var progress: [Progress] = []
    private var interruptionCount = 0
    private var nextLowest = UInt64.max >> 32

    /// - Parameter faults: the only ones to admit; nil for all.
    init(_ strategy: Strategy, faults: [Decision]? = nil) {
        self.strategy = strategy
        admitsAllFaults = faults == nil
        script = Set(faults ?? [])
    }

    init(replaying decisions: [Decision]) {
        script = Set(decisions)
        for case .runInstead(let party, let moment) in decisions { replacements[moment] = party }
    }

    /// - Parameter busySteps: the steps since nothing was ready.
    mutating func choose(among ready: [Ready], step: Int, busySteps: Int, timer: Timer) -> Choice {
        addNewParties()
        let usual = ready.count - 1
        var oldest = 0
        for index in ready.indices where ready[index].since < ready[oldest].since { oldest = index }
        let patience = busySteps < Self.unfairSteps ? Self.patienceSteps : 2 * ready.count
        if step - ready[oldest].since > patience { return run(oldest, of: ready) }

        let next = ready[usual].party
        let moment = Decision.Moment(party: key(next), turn: progress[next].turn, offer: progress[next].offer)
        progress[next].offer += 1
        if timer == .overdue, decide(.timerFirst(moment), rate: strategy?.overdueTimerRate) { return .timerFirst }
        let favoured = favoured(among: ready)
        if favoured?.isEmpty == true { return run(usual, of: ready) }
        if timer == .mayBeFirst, decide(.timerFirst(moment), rate: strategy?.timerRate) { return .timerFirst }
        guard usual > 0 else { return run(usual, of: ready) }
        let picked = pick(among: favoured?.map { ready[$0] } ?? ready, step: step, at: moment)
        let index = favoured.map { $0[picked ?? $0.count - 1] } ?? picked ?? usual
        if index != usual { decisions.append(.runInstead(party: key(ready[index].party), moment)) }
        return run(index, of: ready)
    }

    /// Called before and after each send of `party`.
    mutating func interrupts(_ party: Int, isAnotherReady: Bool) -> Bool {
        addNewParties()
        guard cast.parties[party].role != .cluster else { return false }
        progress[party].points += 1
        pointCount += 1
        let decision = Decision.interrupt(party: key(party), point: progress[party].points)
        guard isAnotherReady, interruptionCount < Self.interruptionLimit,
            !favoursUsers || cast.parties[party].role == .user,
            decide(decision, rate: strategy?.interruptionRate)
        else { return false }
        interruptionCount += 1
        lower(party)
        return true
    }

    mutating func admitsFault(lane: Int, number: Int) -> Bool {
        let fault = Decision.fault(lane: lane, number: number)
        guard admitsAllFaults || script.contains(fault) else { return false }
        decisions.append(fault)
        return true
    }

    private var favoursUsers: Bool { cast.hasCluster && strategy?.favoursUsers == true }

    /// The places of the only parties that may overtake others; nil if all may.
    private func favoured(among ready: [Ready]) -> [Int]? {
        favoursUsers ? ready.indices.filter { cast.parties[ready[$0].party].role == .user } : nil
    }

    private mutating func decide(_ decision: Decision, rate: Double?) -> Bool {
        let isMade = strategy?.happens(rate ?? 0) ?? script.contains(decision)
        if isMade { decisions.append(decision) }
        return isMade
    }

    private mutating func pick(among ready: [Ready], step: Int, at moment: Decision.Moment) -> Int? {
        switch strategy?.order {
        case nil:
            return replacements[moment].flatMap { wanted in ready.lastIndex { key($0.party) == wanted } }
        case .random: return draw(below: ready.count)
        case .switching(let rate): return strategy?.happens(rate) == true ? draw(below: ready.count) : nil
        case .priorities(let points):
            if let point = points.last, step >= point {
                strategy?.order = .priorities(changePoints: points.dropLast())
                lower(ready[highest(of: ready)].party)
            }
            return highest(of: ready)
        }
    }

    private mutating func highest(of ready: [Ready]) -> Int {
        var best = (index: 0, priority: UInt64.min)
        for (index, entry) in ready.enumerated() {
            let priority = progress[entry.party].priority ?? (strategy?.random.next() ?? 0) | 1 << 63
            progress[entry.party].priority = priority
            if priority >= best.priority { best = (index, priority) }
        }
        return best.index
    }

    private mutating func lower(_ party: Int) {
        progress[party].priority = nextLowest
        nextLowest -= 1
    }

    private mutating func draw(below count: Int) -> Int { Int((strategy?.random.next() ?? 0) % UInt64(count)) }

    private mutating func run(_ index: Int, of ready: [Ready]) -> Choice {
        progress[ready[index].party].turn += 1
        progress[ready[index].party].offer = 0
        return .run(index: index)
    }

    private func key(_ party: Int) -> UInt64 { cast.parties[party].key }

    private mutating func addNewParties() { while progress.count < cast.parties.count { progress.append(Progress()) } }
}
