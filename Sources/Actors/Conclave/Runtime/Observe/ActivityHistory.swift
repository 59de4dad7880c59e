/// What a system has done in the last five minutes. A plain value: the caller passes the time, in nanoseconds.
package struct ActivityHistory: Sendable {
    package struct Step: Sendable {
        package var turns = 0
        /// The failures of actors, turns and attempts of jobs.
        package var failures = 0
        /// The turns that the next two values cover.
        package var timedTurns = 0
        package var totalNanoseconds: UInt64 = 0
        package var longestNanoseconds: UInt64 = 0
        /// The latest reading, if there was one.
        package var memoryBytes: Int?

        package init() {}
    }

    package static var stepNanoseconds: UInt64 { 5_000_000_000 }
    private static var stepCount: Int { 60 }

    /// Oldest first. Invariant: not empty.
    package private(set) var steps = [Step()]
    /// For how long the last step has run.
    package private(set) var lastStepNanoseconds: UInt64 = 0
    private var lastStepStart: UInt64

    package init(at now: UInt64) { lastStepStart = now }

    mutating func add(_ more: Step, at now: UInt64) {
        let elapsed = now - min(now, lastStepStart)
        let ended = elapsed / Self.stepNanoseconds
        lastStepStart += ended * Self.stepNanoseconds
        lastStepNanoseconds = elapsed % Self.stepNanoseconds
        if ended > 0 {
            steps += repeatElement(Step(), count: min(Int(clamping: ended), Self.stepCount))
            steps.removeFirst(max(0, steps.count - Self.stepCount))
        }
        var step = steps.removeLast()
        step.turns += more.turns
        step.failures += more.failures
        step.timedTurns += more.timedTurns
        step.totalNanoseconds = step.totalNanoseconds.addingWithoutOverflow(more.totalNanoseconds)
        step.longestNanoseconds = max(step.longestNanoseconds, more.longestNanoseconds)
        step.memoryBytes = more.memoryBytes ?? step.memoryBytes
        steps.append(step)
    }
}
