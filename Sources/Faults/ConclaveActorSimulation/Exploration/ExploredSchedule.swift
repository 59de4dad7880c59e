internal import Conclave

/// A departure from the usual order, in which the participant that became ready last runs first and nothing goes wrong.
///
/// A run is determined by its seed and its decisions. They refer to a participant's own progress and not to the run's
/// steps, so that most of them keep their meaning when others are removed.
enum Decision: Hashable {
    /// A participant is about to take a turn. `offer` counts how often that turn was put off.
    struct Moment: Hashable {
        let participant: UInt64
        let turn: Int
        let offer: Int
    }

    case runInstead(participant: UInt64, Moment)
    case timerFirst(Moment)
    /// `point` counts the participant's interruption points.
    case interrupt(participant: UInt64, point: Int)
    /// `movedTo` is a time in nanoseconds at which the fault begins instead, unless it is due before that.
    case fault(lane: Int, number: Int, movedTo: UInt64?)

    /// The lane of the faults that are bound to a step of the user's work.
    static let surpriseLane = 0
    /// The number of a surprise is a multiple of this, for its kind and subject, plus the count of earlier offers.
    static let offerLimit = 1 << 20

    var isFault: Bool { if case .fault = self { true } else { false } }
    var isInterruption: Bool { if case .interrupt = self { true } else { false } }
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
        /// It is due after `delay` nanoseconds.
        case mayBeFirst(delay: UInt64)
        /// It became due during a pause, and now races with the work that has waited too.
        case overdue
    }

    private struct Progress {
        let key: UInt64
        let isUser: Bool
        var turn = 0
        var offer = 0
        var points = 0
        var hasBeenReady = false
        /// Nil until a schedule with priorities needs it.
        var priority: UInt64?
    }

    /// Each interruption needs a thread.
    private static let interruptionLimit = 32
    /// After this many steps in which some participant was always ready, one may be polling. All then take turns.
    static let unfairSteps = 5_000
    /// How many steps a ready participant waits at most before that.
    private static let longestWaitSteps = 2_000

    var participants = Participants()
    private(set) var decisions: [Decision] = []
    private(set) var pointCount = 0
    /// The keys of participants that must not be interrupted, because they have sent while they held a lock.
    var lockHolders: Set<UInt64> = []
    /// Whether one of them should have been interrupted. The run then differs from the one that its seed stands for.
    private(set) var hasSkippedInterruption = false
    /// The run ends without a verdict after this many steps.
    var stepLimit = Int.max
    /// The run ends without a verdict when it has made more decisions than this.
    var decisionLimit = Int.max
    /// Nil in a replay.
    private(set) var strategy: Strategy?
    /// The decisions of a replay apart from its faults, in a short form that holds only for exactly this run. The key
    /// counts the points at which a decision was possible. The value is 0, or the index of the participant that ran.
    private(set) var choices: [Int: Int] = [:]
    private var strategyFavoursUsers = false
    private var choicePoint = 0
    private var script: Set<Decision> = []
    private(set) var admitsAllFaults = false
    private var replacements: [Decision.Moment: UInt64] = [:]
    private var progress: [Progress] = []
    private var interruptionCount = 0
    private var nextLowest = UInt64.max >> 32

    /// - Parameter faults: the only ones to admit; nil for all.
    init(_ strategy: Strategy, faults: [Decision]? = nil) {
        self.strategy = strategy
        strategyFavoursUsers = strategy.favoursUsers
        admitsAllFaults = faults == nil
        script = Set(faults ?? [])
    }

    init(replaying decisions: [Decision]) {
        script = Set(decisions)
        for case .runInstead(let participant, let moment) in decisions { replacements[moment] = participant }
    }

    /// Replays the run that had these `choices`.
    init(_ choices: [Int: Int], faults: [Decision]) {
        self.choices = choices
        script = Set(faults)
    }

    /// - Parameter busySteps: the steps since nothing was ready.
    mutating func choose(among ready: [Ready], step: Int, busySteps: Int, timer: Timer) -> Choice {
        addNewParticipants()
        let usual = ready.count - 1
        var oldest = 0
        if usual > 0 {
            for index in 1...usual where ready[index].since < ready[oldest].since { oldest = index }
        }
        let limit = busySteps < Self.unfairSteps ? Self.longestWaitSteps : 2 * ready.count
        if step - ready[oldest].since > limit { return run(oldest, of: ready) }

        let next = ready[usual].participant
        let own = progress[next]
        let moment = Decision.Moment(participant: own.key, turn: own.turn, offer: own.offer)
        progress[next].offer += 1
        if case .overdue = timer, decide(.timerFirst(moment), rate: strategy?.overdueTimerRate) { return .timerFirst }
        var favoured: [Int]?
        if strategyFavoursUsers, participants.hasCluster {
            if usual == 0, !own.isUser { return run(usual, of: ready) }
            // Only these may overtake others.
            favoured = ready.indices.filter { progress[ready[$0].participant].isUser }
            if favoured == [] { return run(usual, of: ready) }
        }
        if case .mayBeFirst(let delay) = timer, decide(.timerFirst(moment), rate: strategy?.timerRate(delay: delay)) {
            return .timerFirst
        }
        guard usual > 0 else { return run(usual, of: ready) }
        let picked = pick(among: favoured?.map { ready[$0] } ?? ready, step: step, at: moment)
        let index = favoured.map { $0[picked ?? $0.count - 1] } ?? picked ?? usual
        if index != usual { decisions.append(.runInstead(participant: key(ready[index].participant), moment)) }
        return run(index, of: ready)
    }

    /// Returns true if the actor has not been ready before.
    mutating func recordReady(_ actor: ActorInfo) -> Bool {
        let number = participants.number(of: actor)
        addNewParticipants()
        return !exchange(&progress[number].hasBeenReady, with: true)
    }

    /// Called at each interruption point of `participant`.
    mutating func interrupts(_ participant: Int, isAnotherReady: Bool) -> Bool {
        addNewParticipants()
        guard participants.all[participant].role != .cluster else { return false }
        progress[participant].points += 1
        pointCount += 1
        let decision = Decision.interrupt(participant: key(participant), point: progress[participant].points)
        guard isAnotherReady, interruptionCount < Self.interruptionLimit,
            !strategyFavoursUsers || !participants.hasCluster || progress[participant].isUser,
            decide(decision, rate: strategy?.interruptionRate)
        else { return false }
        if lockHolders.contains(key(participant)) {
            hasSkippedInterruption = true
            return false
        }
        interruptionCount += 1
        lower(participant)
        return true
    }

    /// A run moves at most one fault.
    func movedFault(in lane: Int) -> (number: Int, time: UInt64)? {
        for case .fault(lane, let number, let time?) in script { return (number, time) }
        return nil
    }

    mutating func admitsFault(lane: Int, number: Int) -> Bool {
        let fault = Decision.fault(lane: lane, number: number, movedTo: movedFault(in: lane)?.time)
        guard admitsAllFaults || script.contains(fault) else { return false }
        decisions.append(fault)
        return true
    }

    private mutating func decide(_ decision: Decision, rate: Double?) -> Bool {
        choicePoint += 1
        if strategy == nil, script.contains(decision) { choices[choicePoint] = 0 }
        let isMade = strategy?.happens(rate ?? 0) ?? (choices[choicePoint] != nil)
        if isMade { decisions.append(decision) }
        return isMade
    }

    private mutating func pick(among ready: [Ready], step: Int, at moment: Decision.Moment) -> Int? {
        switch strategy?.order {
        case nil:
            choicePoint += 1
            if let wanted = replacements[moment], let index = ready.lastIndex(where: { key($0.participant) == wanted })
            {
                choices[choicePoint] = index
            }
            return choices[choicePoint].flatMap { $0 < ready.count ? $0 : nil }
        case .random: return draw(below: ready.count)
        case .switching(let points):
            guard let point = points.last, step >= point, ready.count > 1 else { return nil }
            strategy?.order = .switching(at: points.dropLast())
            return draw(below: ready.count - 1)
        case .priorities(let points):
            if let point = points.last, step >= point {
                strategy?.order = .priorities(changePoints: points.dropLast())
                lower(ready[highest(of: ready)].participant)
            }
            return highest(of: ready)
        }
    }

    private mutating func highest(of ready: [Ready]) -> Int {
        var best = (index: 0, priority: UInt64.min)
        for (index, entry) in ready.enumerated() {
            let priority = progress[entry.participant].priority ?? (strategy?.random.next() ?? 0) | 1 << 63
            progress[entry.participant].priority = priority
            if priority >= best.priority { best = (index, priority) }
        }
        return best.index
    }

    private mutating func lower(_ participant: Int) {
        progress[participant].priority = nextLowest
        nextLowest -= 1
    }

    private mutating func draw(below count: Int) -> Int { Int((strategy?.random.next() ?? 0) % UInt64(count)) }

    private mutating func run(_ index: Int, of ready: [Ready]) -> Choice {
        progress[ready[index].participant].turn += 1
        progress[ready[index].participant].offer = 0
        return .run(index: index)
    }

    private func key(_ participant: Int) -> UInt64 { participants.all[participant].key }

    private mutating func addNewParticipants() {
        while progress.count < participants.all.count {
            let participant = participants.all[progress.count]
            progress.append(Progress(key: participant.key, isUser: participant.role == .user))
        }
    }
}
