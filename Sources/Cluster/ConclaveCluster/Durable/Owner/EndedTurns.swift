import Conclave
import ConclaveClusterState

/// Sums up the turns that the owner releases in one batch, so that a turn needs neither a lock nor the clock.
struct EndedTurns {
    private var sums = ActivityHistory.Step()
    /// May wrap around. The sum of the latencies, which follows from it, does not.
    private var sumOfStarts: UInt64 = 0
    private var firstStart = Nanoseconds.max

    var isEmpty: Bool { sums.turns == 0 }

    /// - Parameter beganAt: nil if the turn's latency is not known.
    mutating func add(beganAt: Nanoseconds?, hasFailed: Bool) {
        sums.turns += 1
        if hasFailed { sums.failures += 1 }
        guard let beganAt else { return }
        sums.timedTurns += 1
        sumOfStarts &+= beganAt.count
        firstStart = min(firstStart, beganAt)
    }

    func step(endingAt now: Nanoseconds) -> ActivityHistory.Step {
        var step = sums
        step.totalNanoseconds = UInt64(sums.timedTurns) &* now.count &- sumOfStarts
        step.longestNanoseconds = (now - min(now, firstStart)).count
        return step
    }
}
