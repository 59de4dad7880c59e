/// How one run of an exploration departs from the usual order. A seed determines all of it.
///
/// - The order is random, or the usual one with 1 to 6 departures, or follows random priorities that change at 0 to 5
///   steps.
/// - A batch has 1, 2, 4 or 64 messages, and a run at most 32 interruptions.
/// - Time may jump to the next timer although actors are ready to run. One jump is at most 1 ms, 100 ms or 1 s, and in
///   a cluster under 1 ms. All jumps of a run add up to at most 1 s.
///
/// A cluster's own actors would take most of those choices. So in three of four seeds, only the user's actors and tasks
/// in a cluster are reordered and interrupted.
struct Strategy {
    enum Order {
        /// Any ready participant, with equal probability.
        case random
        /// The usual order, but another participant runs instead at these steps. The earliest step is last.
        case switching(at: [Int])
        /// Random priorities, which change at these steps (PCT: see `SchedulePolicy`). The earliest step is last.
        case priorities(changePoints: [Int])
    }

    /// The arguments from which a strategy was made.
    struct Source {
        let seed: UInt64
        let steps: Int
        let sends: Int
        var isSparse = false

        var strategy: Strategy {
            isSparse
                ? .sparse(seed: seed, steps: steps, sends: sends) : Strategy(seed: seed, steps: steps, sends: sends)
        }
    }

    private(set) var source: Source
    var order = Order.switching(at: [])
    var messagesPerBatch = 1
    /// The probability that a timer fires before the ready participants run.
    private var timerRate = 0.0
    /// How many nanoseconds ahead that timer may be. A narrow window saves the run's lateness for later races.
    private var timerWindow: UInt64 = 0
    /// The probability that a timer fires first if it is overdue after a pause.
    var overdueTimerRate = 0.0
    /// The probability that a step is interrupted before or after a send.
    var interruptionRate = 0.0
    /// In a cluster: whether the user's participants run as soon as they are ready, and all others in the usual order.
    /// Such a run has few decisions, and an actor can get a message before the cluster notices the end of its lease.
    var favoursUsers = false
    var random: SimulationRandom

    /// Seed 0 takes the usual order. `steps` and `sends` are the counts of that run.
    init(seed: UInt64, steps: Int, sends: Int) {
        // Not the simulation's own numbers, which must stay the same when a replay draws none of these.
        random = SimulationRandom(seed: ~seed)
        source = Source(seed: seed, steps: steps, sends: sends)
        guard seed != 0 else { return }
        let steps = max(steps, 4)
        let sends = max(sends, 4)
        switch pick([0, 1, 1, 2, 2]) {
        case 0: order = .random
        case 1: order = .switching(at: drawSteps(pick([1, 1, 2, 3, 6]), below: steps))
        default: order = .priorities(changePoints: drawSteps(pick([0, 1, 1, 2, 2, 3, 5]), below: steps))
        }
        messagesPerBatch = pick([1, 1, 1, 2, 4, 64])
        timerRate = pick([0, 0, 2 / Double(steps), 0.05, 0.4])
        interruptionRate = pick([0, 0, 1 / Double(sends), min(0.4, 8 / Double(sends))])
        overdueTimerRate = pick([0.1, 1, 1])
        favoursUsers = pick([true, true, true, false])
        timerWindow = pick([1_000_000, 100_000_000, .max, .max])
    }

    /// A strategy that makes only a few decisions, so that a failure under it is easy to shrink.
    static func sparse(seed: UInt64, steps: Int, sends: Int) -> Strategy {
        var strategy = Strategy(seed: seed, steps: steps, sends: sends)
        strategy.source.isSparse = true
        if case .random = strategy.order {
            strategy.order = .switching(at: strategy.drawSteps(1, below: max(steps, 4)))
        }
        strategy.timerRate = min(strategy.timerRate, 4 / Double(max(steps, 4)))
        return strategy
    }

    /// The probability that a timer fires first if it is due after `delay` nanoseconds.
    func timerRate(delay: UInt64) -> Double { delay <= timerWindow ? timerRate : 0 }

    mutating func happens(_ probability: Double) -> Bool {
        probability > 0 && Double(random.next() >> 11) < probability * 0x1p53
    }

    private mutating func drawSteps(_ count: Int, below limit: Int) -> [Int] {
        (0..<count).map { _ in Int.random(in: 0..<limit, using: &random) }.sorted(by: >)
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &random)]
    }
}
