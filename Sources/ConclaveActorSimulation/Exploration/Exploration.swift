internal import Conclave
internal import Dispatch
import ConclaveText

/// Runs one body under many strategies, and reduces a failure to the decisions that it needs.
struct Exploration {
    private struct Outcome {
        var failure: (any Error)?
        var decisions: [Decision]
        var batch: Int
        var hasCluster: Bool
        var steps: Int
        var lastIdleStep: Int
        var sendPoints: Int
        var stuckStep: Int?
        var lockHolder: Participant?
        var hasSkippedInterruption: Bool
        var story: Story?
    }

    /// Shrinking takes at most this many runs, and about this many steps in all.
    private static let shrinkingLimit = (runs: 1_500, steps: 500_000)
    /// Of these, a cluster gets at most this many after its faults and interruptions have been removed.
    private static let clusterReorderingRuns = 4
    /// With more decisions than this, shrinking first looks for another strategy that fails with fewer.
    private static let manyDecisions = 30
    /// After this many runs that a lock has stopped, no more steps are interrupted.
    private static let stuckLimit = 4
    /// A busy machine can stall a thread too, so a run counts as stuck only if it stops twice at the same step.
    private static let stepTimeoutsMilliseconds = [50, 400, 3_000]

    private let body: (Simulation) throws -> Void
    /// The counts of the run with seed 0.
    private var length = (steps: 0, sendPoints: 0)
    private var stuckCount = 0
    private var lockHolders: Set<UInt64> = []

    init(_ body: @escaping (Simulation) throws -> Void) { self.body = body }

    /// Measures the length of a run, as `search(seed: 0)` does, but ignores a failure.
    mutating func measure() {
        let outcome = run(seed: 0, batch: 1, ExploredSchedule(Strategy(seed: 0, steps: 0, sends: 0)))
        length = (outcome.steps, outcome.sendPoints)
    }

    /// Runs one seed, after seed 0. Returns false if it skips the seed or discards its run.
    ///
    /// - Parameter earlierRuns: for the report.
    mutating func search(seed: UInt64, earlierRuns: Int) throws(ExplorationFailure) -> Bool {
        let strategy = Strategy(seed: seed, steps: length.steps, sends: length.sendPoints)
        if stuckCount >= Self.stuckLimit, strategy.interruptionRate > 0 { return false }
        var schedule = ExploredSchedule(strategy)
        schedule.lockHolders = lockHolders
        let outcome = run(seed: seed, batch: strategy.messagesPerBatch, schedule)
        if seed == 0 { length = (outcome.steps, outcome.sendPoints) }
        if outcome.stuckStep != nil { noteStuckRun(outcome.lockHolder) }
        if outcome.stuckStep != nil || outcome.hasSkippedInterruption { return false }
        guard let failure = outcome.failure else { return true }

        // A livelock is too slow to shrink, and the start of its loop explains it.
        var shrunk = outcome
        let story: Story
        if case .livelock = failure as? SimulationError {
            story = Story(livelockFrom: outcome.lastIdleStep)
        } else {
            shrunk = shrink(outcome, kind: Self.kind(of: failure), seed: seed, strategy)
            story = Story(steps: shrunk.steps, hasCluster: shrunk.hasCluster)
        }
        let replay = run(seed: seed, batch: shrunk.batch, ExploredSchedule(replaying: shrunk.decisions), story)
        throw ExplorationFailure(
            seed: seed,
            cause: replay.failure ?? shrunk.failure ?? failure,
            runs: earlierRuns + 1,
            story: replay.failure == nil ? nil : replay.story,
            isRepeatable: replay.failure != nil && (replay.steps == shrunk.steps || story.livelockStep != nil)
        )
    }

    private mutating func noteStuckRun(_ holder: Participant?) {
        stuckCount += 1
        if let holder {
            lockHolders.insert(holder.key)
            printNotice("\(holder.name.excerpt) seems to send while it holds a lock, so it is no longer interrupted")
        }
        if stuckCount == Self.stuckLimit {
            printNotice("locks have stopped \(stuckCount) runs, so no more steps are interrupted")
        }
    }

    private func shrink(_ found: Outcome, kind: String, seed: UInt64, _ strategy: Strategy) -> Outcome {
        var best = found
        var runsLeft = min(Self.shrinkingLimit.runs, Self.shrinkingLimit.steps / max(1, found.steps))
        var attempts = 1..<UInt64(1 + min(200, runsLeft / 3))
        /// Keeps the run if it fails in the same way with at most `limit` decisions.
        @discardableResult
        func fails(_ schedule: ExploredSchedule, batch: Int? = nil, limit: Int = .max) -> Bool {
            guard runsLeft > 0 else { return false }
            let outcome = run(seed: seed, batch: batch ?? best.batch, schedule)
            // A stuck run has waited for half a second.
            runsLeft -= outcome.stuckStep == nil ? max(1, outcome.steps / max(1, found.steps)) : 200
            guard outcome.failure.map(Self.kind) == kind, outcome.decisions.count <= limit else { return false }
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

        // Without one of its faults, a run can differ so much that few of its decisions apply. Its strategy still does.
        // Most failures need only one of the last faults.
        if faults.count > 1, !faults.suffix(3).reversed().contains(where: { fails(.init(strategy, faults: [$0])) }) {
            reduce(faults) { ExploredSchedule(strategy, faults: $0) }
        }
        if best.batch > 1, !best.hasCluster { fails(ExploredSchedule(replaying: best.decisions), batch: 1) }
        if faults.count < best.decisions.count { fails(ExploredSchedule(replaying: faults)) }
        if best.decisions.contains(where: \.isInterruption) {
            fails(ExploredSchedule(replaying: best.decisions.filter { !$0.isInterruption }))
        }
        // A cluster's runs are slow, and its story shows few of the remaining decisions.
        if best.hasCluster { runsLeft = min(runsLeft, Self.clusterReorderingRuns) }
        /// Keeps a run of one of the next strategies if it fails with at most `limit` decisions.
        func findAgain(limit: Int) -> Bool {
            while let attempt = attempts.popFirst() {
                let other = Strategy.sparse(seed: seed &+ attempt << 32, steps: found.steps, sends: found.sendPoints)
                if fails(ExploredSchedule(other, faults: faults), limit: limit) { return true }
            }
            return false
        }
        func removeDecisions() {
            // A cluster's network draws its delays in the order of the sends, so a decision changes all later ones.
            while runsLeft > 0, !best.hasCluster || best.decisions.count <= Self.manyDecisions {
                let before = best.decisions.count
                reduce(best.decisions) { ExploredSchedule(replaying: $0) }
                if best.decisions.count >= before { break }
            }
        }
        // Decisions depend on each other, so it is cheaper to find the failure again than to remove many of them.
        while best.decisions.count > Self.manyDecisions, findAgain(limit: best.decisions.count - 1) {}
        removeDecisions()
        // Another strategy may lead to the failure in fewer steps.
        var shortest = best
        for _ in 0..<3 where shortest.decisions.count > faults.count + 1 && findAgain(limit: Self.manyDecisions) {
            removeDecisions()
            if (best.steps, best.decisions.count) < (shortest.steps, shortest.decisions.count) { shortest = best }
        }
        return shortest
    }

    /// Failures of the same kind differ only in their numbers.
    private static func kind(of failure: any Error) -> String { "\(failure)".filter { !$0.isNumber && $0 != "-" } }

    private func run(seed: UInt64, batch: Int, _ schedule: ExploredSchedule, _ story: Story? = nil) -> Outcome {
        var (timeouts, stuckStep) = (Self.stepTimeoutsMilliseconds[...], Int?.none)
        while true {
            let run = ExploredRun(schedule, story: story, stepTimeoutMilliseconds: timeouts.removeFirst())
            let outcome = runOnce(seed: seed, batch: batch, run)
            if outcome.stuckStep == nil || outcome.stuckStep == stuckStep || timeouts.isEmpty { return outcome }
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
        // After a stuck step, helper threads may still run the user's code.
        simulation.world.helpers.wait()
        let recorded = simulation.world.currentFailure
        return simulation.world.locked { state in
            let isFromLateness = recorded == nil && run.hasTimeoutFromLateness && thrown?.isAskTimeout == true
            run.story?.participants = run.schedule.participants.all
            return Outcome(
                failure: run.isFailureIgnored || isFromLateness || run.stuckStep != nil ? nil : recorded ?? thrown,
                decisions: run.schedule.decisions,
                batch: batch,
                hasCluster: run.schedule.participants.hasCluster,
                steps: state.stepCount,
                lastIdleStep: run.lastIdleStep,
                sendPoints: run.schedule.pointCount,
                stuckStep: run.stuckStep,
                lockHolder: run.lockHolder,
                hasSkippedInterruption: run.schedule.hasSkippedInterruption,
                story: run.story
            )
        }
    }
}
