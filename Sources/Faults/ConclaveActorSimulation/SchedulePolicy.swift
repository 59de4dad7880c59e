import ConclaveBytes

/// How a simulation picks the next actor among those that are ready.
package enum SchedulePolicy: Hashable, Sendable {
    /// Any ready actor, with equal probability.
    case random
    /// The actor with the highest priority. Priorities are random. At `changePoints` random steps among the first
    /// `expectedSteps`, the actor that would run gets the lowest priority instead. If a bug needs `changePoints` + 1
    /// ordering constraints, this policy finds the bug with a known minimum probability (PCT: Burckhardt and others,
    /// 2010). After 10,000 steps at one moment, or `expectedSteps` if that is more, actors take turns until time
    /// passes. An actor that polls therefore starves no other.
    case priorities(changePoints: Int, expectedSteps: Int)
    /// First in, first out, like one worker in production. Finds few bugs; meant for comparison.
    case inOrder
}

struct PrioritySchedule {
    private let salt: UInt64
    private var changePoints: [Int]
    /// Lowered priorities, by actor path. Each newly lowered actor ranks below all earlier ones.
    private var lowered: [String: UInt64] = [:]
    private var nextLowest = UInt64.max >> 32

    init(changePoints: Int, expectedSteps: Int, _ random: inout SimulationRandom) {
        precondition(
            changePoints >= 0 && expectedSteps > 0,
            "changePoints must be at least 0, and expectedSteps at least 1"
        )
        salt = random.next()
        self.changePoints = (0..<changePoints).map { _ in Int.random(in: 0..<expectedSteps, using: &random) }
        self.changePoints.sort(by: >)
    }

    mutating func pick(_ paths: [String], step: Int) -> Int {
        let best = highest(paths)
        guard let point = changePoints.last, step >= point else { return best }
        changePoints.removeLast()
        lowered[paths[best]] = nextLowest
        nextLowest -= 1
        return highest(paths)
    }

    private func highest(_ paths: [String]) -> Int {
        var best = 0
        for index in paths.indices.dropFirst() where priority(paths[index]) > priority(paths[best]) { best = index }
        return best
    }

    private func priority(_ path: String) -> UInt64 {
        if let low = lowered[path] { return low }
        var hash = FNV1a(salt: salt)
        hash.add(path.utf8)
        var mixer = SimulationRandom(seed: hash.value)
        return mixer.next() | 1 << 63
    }
}
