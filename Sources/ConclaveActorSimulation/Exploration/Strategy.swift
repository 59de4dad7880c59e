/// How one run of an exploration departs from the usual order. A seed determines all of it.
struct Strategy {
    enum Order {
        /// Any ready party, with equal probability.
        case random
        /// The usual order, but with this probability any ready party.
        case switching(Double)
        /// Random priorities, which change at these steps (PCT: see `SchedulePolicy`). The earliest step is last.
        case priorities(changePoints: [Int])
    }

    var order = Order.switching(0)
    var messagesPerBatch = 1
    /// The probability that a timer fires before the ready parties run.
    var timerRate = 0.0
    /// The same, for a timer that is overdue after a pause.
    var overdueTimerRate = 0.0
    /// The probability that a step is interrupted before or after a send.
    var interruptionRate = 0.0
    /// In a cluster: whether the user's parties run as soon as they are ready, and all others in the usual order. Such
    /// a run has few decisions, and an actor can get a message before the cluster notices that its lease has ended.
    var favoursUsers = false
    var random: SimulationRandom

    /// Seed 0 takes the usual order. `steps` and `sends` are the counts of that run.
    init(seed: UInt64, steps: Int, sends: Int) {
        // Not the simulation's own numbers, which must stay the same when a replay draws none of these.
        random = SimulationRandom(seed: ~seed &* 0x9E37_79B9_7F4A_7C15)
        guard seed != 0 else { return }
        let (steps, sends) = (max(steps, 4), max(sends, 4))
        switch pick([0, 1, 2, 2]) {
        case 0: order = .random
        case 1: order = .switching(pick([2, 4, 8]) / Double(steps))
        default:
            let points = (0..<pick([0, 1, 2, 2, 3, 5])).map { _ in Int.random(in: 0..<steps, using: &random) }
            order = .priorities(changePoints: points.sorted(by: >))
        }
        messagesPerBatch = pick([1, 1, 1, 2, 4, 64])
        timerRate = pick([0, 0, 2 / Double(steps), 0.05, 0.4])
        interruptionRate = pick([0, 0, 1 / Double(sends), min(0.4, 8 / Double(sends))])
        overdueTimerRate = pick([0.1, 1, 1])
        favoursUsers = pick([true, true, true, false])
    }

    mutating func happens(_ probability: Double) -> Bool {
        probability > 0 && Double(random.next() >> 11) < probability * 0x1p53
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &random)]
    }
}
