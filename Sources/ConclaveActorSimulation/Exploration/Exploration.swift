internal import Conclave

/// Runs one body under many strategies, and reduces a failure to the decisions that it needs.
struct Exploration {
    struct Outcome {
        var failure: (any Error)?
        var decisions: [Decision]
        var batch: Int
        var hasCluster: Bool
        var steps: Int
        var sendPoints: Int
        var stuckStep: Int?
        var story: Story?
    }

    /// Shrinking takes at most this many runs, and about this many steps in all.
    private static let shrinkingLimit = (runs: 1_500, steps: 1_000_000)
    /// After this many runs that a lock has stopped, no more steps are interrupted.
    private static let stuckLimit = 3
    /// A busy machine can stall a thread too, so a run counts as stuck only if it stops twice at the same step.
    private static let patiencesMilliseconds = [50, 400, 3_000]

    private let body: (Simulation) throws -> Void
    /// The counts of the run with seed 0.
    private var length = (steps: 0, sendPoints: 0)
    private var stuckCount = 0

    init(_ body: @escaping (Simulation) throws -> Void) { self.body = body }

    /// Measures the length of a run, as `search(seed: 0)` does, but ignores a failure.
    mutating func measure() {
        let outcome = run(seed: 0, batch: 1, ExploredSchedule(Strategy(seed: 0, steps: 0, sends: 0)))
        length = (outcome.steps, outcome.sendPoints)
    }

    /// Runs one seed, after seed 0. Returns false if it skips the seed.
    ///
    /// - Parameter earlierRuns: for the report.
    mutating func search(seed: UInt64, earlierRuns: Int) throws(ExplorationFailure) -> Bool {
        let strategy = Strategy(seed: seed, steps: length.steps, sends: length.sendPoints)
        if stuckCount >= Self.stuckLimit, strategy.interruptionRate > 0 { return false }
        let outcome = run(seed: seed, batch: strategy.messagesPerBatch, ExploredSchedule(strategy))
        if seed == 0 { length = (outcome.steps, outcome.sendPoints) }
        if outcome.stuckStep != nil {
            stuckCount += 1
            if stuckCount == Self.stuckLimit {
                printNotice("an actor or a task seems to send while it holds a lock, so no more steps are interrupted")
            }
            return false
        }
        guard let failure = outcome.failure else { return true }
        let small = shrink(outcome, kind: Self.kind(of: failure), seed: seed, strategy)
        let told = run(
            seed: seed,
            batch: small.batch,
            ExploredSchedule(replaying: small.decisions),
            Story(steps: small.steps)
        )
        throw ExplorationFailure(
            seed: seed,
            cause: told.failure ?? small.failure ?? failure,
            runs: earlierRuns + 1,
            story: told.failure == nil ? nil : told.story,
            isRepeatable: told.failure != nil && told.steps == small.steps
        )
    }

    private func shrink(_ found: Outcome, kind: String, seed: UInt64, _ strategy: Strategy) -> Outcome {
        var best = found
        var runsLeft = min(Self.shrinkingLimit.runs, Self.shrinkingLimit.steps / max(1, found.steps))
        func fails(_ schedule: ExploredSchedule, batch: Int? = nil) -> Bool {
            guard runsLeft > 0 else { return false }
            runsLeft -= 1
            let outcome = run(seed: seed, batch: batch ?? best.batch, schedule)
            guard outcome.failure.map(Self.kind) == kind else { return false }
            best = outcome
            return true
        }
        func reduce(_ decisions: [Decision], _ schedule: ([Decision]) -> ExploredSchedule) {
            withoutActuallyEscaping(schedule) { schedule in
                var shrinker = StepShrinker<Decision>(budget: runsLeft) { fails(schedule($0)) }
                _ = shrinker.shrink(decisions)
            }
        }
        var faults: [Decision] { best.decisions.filter(\.isFault) }

        // Without a fault, a run may take quite another course. Its strategy still applies then, but few of its
        // decisions do. Most failures need only one of the last faults.
        if faults.count > 1, !faults.suffix(3).reversed().contains(where: { fails(.init(strategy, faults: [$0])) }) {
            reduce(faults) { ExploredSchedule(strategy, faults: $0) }
        }
        if best.batch > 1, !best.hasCluster { _ = fails(ExploredSchedule(replaying: best.decisions), batch: 1) }
        if faults.count < best.decisions.count { _ = fails(ExploredSchedule(replaying: faults)) }
        // The same goes for any decision in a cluster, whose network draws its delays in the order of the sends.
        while runsLeft > 0, !best.hasCluster {
            let before = best.decisions.count
            reduce(best.decisions) { ExploredSchedule(replaying: $0) }
            if best.decisions.count >= before { break }
        }
        return best
    }

    /// Failures of the same kind differ only in their numbers.
    private static func kind(of failure: any Error) -> String { "\(failure)".filter { !$0.isNumber && $0 != "-" } }

    private func run(seed: UInt64, batch: Int, _ schedule: ExploredSchedule, _ story: Story? = nil) -> Outcome {
        var (run, stuckStep) = (ExploredRun(schedule: schedule, story: story), Int?.none)
        var patiences = Self.patiencesMilliseconds[...]
        while true {
            run.patienceMilliseconds = patiences.removeFirst()
            let outcome = runOnce(seed: seed, batch: batch, run)
            if outcome.stuckStep == nil || outcome.stuckStep == stuckStep || patiences.isEmpty { return outcome }
            stuckStep = outcome.stuckStep
        }
    }

    private func runOnce(seed: UInt64, batch: Int, _ run: ExploredRun) -> Outcome {
        var configuration = Simulation.Configuration()
        configuration.messagesPerBatch = batch
        let simulation = Simulation(seed: seed, configuration, run)
        defer { simulation.dismantle() }
        var thrown: (any Error)?
        do {
            try simulation.world.observing { try body(simulation) }
            simulation.world.runReadyWork(atMost: ExploredSchedule.unfairSteps)
        } catch {
            thrown = error
        }
        let (recorded, steps) = (simulation.world.currentFailure, simulation.steps)
        let ended = simulation.world.locked { $0.explored } ?? run
        let isHurried = recorded == nil && ended.hasHurriedAsk && thrown?.isAskTimeout == true
        var story = ended.story
        story?.parties = ended.schedule.cast.parties
        return Outcome(
            failure: ended.isExcused || isHurried || ended.stuckStep != nil ? nil : recorded ?? thrown,
            decisions: ended.schedule.decisions,
            batch: batch,
            hasCluster: ended.schedule.cast.hasCluster,
            steps: steps,
            sendPoints: ended.schedule.pointCount,
            stuckStep: ended.stuckStep,
            story: story
        )
    }
}
