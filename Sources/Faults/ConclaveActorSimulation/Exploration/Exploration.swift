internal import Conclave
internal import Dispatch
import ConclaveText

/// Runs one body under many strategies, and reduces a failure to the decisions that it needs.
///
/// A replay that looks for a run with fewer decisions ends as soon as it has too many. In a cluster, it also ends when
/// it has taken twice the steps of the best failing run, and at least 3,000 more than that run.
struct Exploration {
    private struct Outcome {
        var failure: (any Error)?
        var decisions: [Decision]
        var batch: Int
        var hasCluster: Bool
        /// See `SimulatedWorld.skipEmptyBatches`.
        var skipsEmptyBatches: Bool
        var steps: Int
        var fingerprint: UInt32
        var lastIdleStep: Int
        var sendPoints: Int
        var stuckStep: Int?
        var lockHolder: Participant?
        var hasSkippedInterruption: Bool
        var lastFaultStep: Int?
        var userMoments: [ExploredRun.Moment]
        var unmetCondition: ExploredRun.UnmetCondition?
        var story: Story?
        var coverage: Coverage
        var choices: [Int: Int]
        /// This run if it had a strategy. In shrinking, otherwise the latest run with one that has failed alike.
        var strategyRun: Replay?
        var suspects: [UnknownWaits.Suspect] = []

        var faults: [Decision] { decisions.filter(\.isFault) }
    }

    /// The best failing run so far, and what shrinking may still spend.
    private struct Shrinking {
        let seed: UInt64
        let found: Outcome
        /// The condition of `eventually` for which these runs wait only briefly.
        let hurriedCondition: String?
        var best: Outcome
        /// The user's moments in the latest run, even if it has passed.
        var userMoments: [ExploredRun.Moment] = []
        var runsLeft = shrinkingLimit.runs
        var stepsLeft: Int

        var canRun: Bool { runsLeft > 0 && stepsLeft > 0 }
    }

    /// Shrinking takes at most this many runs, and about this many steps in all. A cluster's steps are slower,
    /// and more so if none of them is an empty batch.
    private static let shrinkingLimit = (runs: 1_500, steps: 500_000, clusterSteps: 300_000, fullSteps: 135_000)
    /// The most runs for reordering that a cluster gets after its faults and interruptions have been removed.
    private static let clusterReorderingRuns = 4
    /// While several faults remain, their removal gets this many times those steps in addition.
    private static let faultStepsFactor = 3
    /// A fault is tried alone at no more than this many other times.
    private static let moveLimit = 200
    /// A surprise is tried alone at this many of the first occasions for it.
    private static let earlierOfferLimit = 3
    /// A cluster's run is given up if it does not fail soon after a moved fault, or soon after the best run has failed.
    /// It gets at least this many steps for that.
    private static let leastStepsToFail = 3_000
    /// With more decisions than this, shrinking first looks for another strategy that fails with fewer.
    private static let manyDecisions = 30
    /// After this many runs that a lock has stopped, no more steps are interrupted.
    private static let stuckLimit = 4
    /// A busy machine can stall a thread too, so a run counts as stuck only if it stops twice at the same step.
    private static let stepTimeoutsMilliseconds = [50, 400, 3_000]
    /// A replay may stand at a breakpoint for this long.
    private static let replayTimeoutMilliseconds = 86_400_000

    /// An exploration repeats at most this many runs for the suspects with one `code`.
    private static let examinationLimit = 3

    /// How long a suspect of `UnknownWaits` gets to continue, in real time. It is the default timeout of an attempt.
    var realWait = Duration.seconds(30)
    /// The sum of those waits, which do not count toward the time of the search.
    private(set) var waited = Duration.zero
    private var examinations: [String: Int] = [:]
    private let body: (Simulation) throws -> Void
    /// The counts of the run with seed 0.
    private var length = (steps: 0, sendPoints: 0)
    private var stuckCount = 0
    private var lockHolders: Set<UInt64> = []
    /// The coverage of the runs that have passed.
    private(set) var coverage = Coverage()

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
        if outcome.stuckStep != nil { recordStuckRun(outcome.lockHolder) }
        if outcome.stuckStep != nil || outcome.hasSkippedInterruption { return false }
        guard let failure = outcome.failure else {
            for suspect in outcome.suspects where examinations[suspect.code, default: 0] < Self.examinationLimit {
                try examine(suspect, of: outcome, seed: seed, runs: earlierRuns + 1)
            }
            coverage.add(run: outcome.coverage)
            return true
        }

        func replay(_ outcome: Outcome, _ story: Story) -> Outcome {
            run(seed: seed, batch: outcome.batch, ExploredSchedule(replaying: outcome.decisions), story)
        }
        func tell(_ shrunk: Outcome) -> Outcome {
            replay(shrunk, Story(focusStep: shrunk.lastFaultStep ?? shrunk.steps))
        }
        func report(_ told: Outcome, of shrunk: Outcome, isSame: Bool) -> ExplorationFailure {
            ExplorationFailure(
                seed: seed,
                cause: told.failure ?? shrunk.failure ?? failure,
                runs: earlierRuns + 1,
                story: told.failure == nil ? nil : told.story,
                replay: recording(of: told, seed: seed, orElse: shrunk.strategyRun),
                suspect: told.suspects.first?.name,
                isRepeatable: told.failure != nil && isSame
            )
        }
        // A livelock is too slow to shrink, and the start of its loop explains it.
        if case .livelock = failure as? SimulationError {
            throw report(replay(outcome, Story(livelockFrom: outcome.lastIdleStep)), of: outcome, isSame: true)
        }
        guard Simulation.shrinksFailures else {
            let told = tell(outcome)
            throw report(told, of: outcome, isSame: told.steps == outcome.steps)
        }
        if let condition = outcome.unmetCondition, condition.isSlow {
            // The replay waits for the full time. If the condition then holds, the hurried runs were misleading.
            let shrunk = shrink(outcome, seed: seed, strategy, hurrying: condition.name)
            let told = tell(shrunk)
            if Self.failAlike(told, outcome) { throw report(told, of: shrunk, isSame: true) }
        }
        let shrunk = shrink(outcome, seed: seed, strategy, hurrying: nil)
        let told = tell(shrunk)
        throw report(told, of: shrunk, isSame: told.steps == shrunk.steps)
    }

    /// - Parameter short: replaces a run with too many choices, if it fails alike.
    private func recording(of told: Outcome, seed: UInt64, orElse short: Replay?) -> Replay {
        func completed(_ replay: Replay) -> Replay {
            var replay = replay
            replay.firstStoryStep = told.story?.firstStep ?? 0
            replay.livelockStep = told.story?.livelockStep
            return replay
        }
        if told.choices.count > Replay.choiceLimit, var short = short.map(completed) {
            // With its story, because that ends a livelock early.
            let outcome = run(seed: seed, batch: short.batch, short.schedule, short.story)
            short.fingerprint = outcome.fingerprint
            if Self.failAlike(outcome, told) { return short }
        }
        var replay = completed(Replay(seed: seed, batch: told.batch, faults: told.faults))
        replay.choices = told.choices
        replay.fingerprint = told.fingerprint
        return replay
    }

    /// Runs the body once. Only a run that has failed gets a code, so a replay that passes has not repeated it.
    func run(_ replay: Replay) -> ExplorationFailure {
        let timeout = Self.replayTimeoutMilliseconds
        let run = ExploredRun(replay.schedule, story: replay.story, stepTimeoutMilliseconds: timeout)
        let outcome = runOnce(seed: replay.seed, batch: replay.batch, run)
        guard let failure = outcome.failure, outcome.fingerprint == replay.fingerprint else {
            return ExplorationFailure(unrepeated: replay, failure: outcome.failure, story: outcome.story)
        }
        return ExplorationFailure(
            seed: replay.seed,
            cause: failure,
            runs: 1,
            story: outcome.story,
            replay: replay,
            suspect: outcome.suspects.first?.name
        )
    }

    /// Repeats a run up to the suspect's cancellation, and fails if the suspect then continues by itself.
    private mutating func examine(_ suspect: UnknownWaits.Suspect, of outcome: Outcome, seed: UInt64, runs: Int)
        throws(ExplorationFailure)
    {
        var schedule = ExploredSchedule(replaying: outcome.decisions)
        schedule.stepLimit = suspect.lastStep.map { $0 - 1 } ?? .max
        let story = Story(focusStep: suspect.lastStep ?? outcome.steps)
        let run = ExploredRun(schedule, story: story, stepTimeoutMilliseconds: Self.stepTimeoutsMilliseconds.last ?? 0)
        run.waits.examined = suspect.participant
        let (simulation, _) = play(seed: seed, batch: outcome.batch, run)
        defer { simulation.dismantle() }
        let told = simulation.world.locked { $0.finishedStory }
        examinations[suspect.code, default: 0] += 1
        guard run.stuckStep == nil, simulation.world.examinedStillWaits(on: simulation.allMachines) else { return }
        examinations[suspect.code] = Self.examinationLimit
        printNotice(
            "\(suspect.name.printable(limitBytes: 200)) waits for something that the simulation does not know. "
                + "Waiting up to \(realWait.secondsText) s to see whether that is real time; allowFailures skips this"
        )
        guard simulation.world.examinedContinues(within: realWait) else { return waited += realWait }
        let violation =
            "\(suspect.name) waits for real time or another thread, as in Task.sleep, so the rest of it is not tested. "
            + "Use Simulation.sleep or the system's clock"
        let cause = SimulationError.violation(violation)
        throw ExplorationFailure(seed: seed, cause: cause, runs: runs, story: told, replay: nil)
    }

    private mutating func recordStuckRun(_ holder: Participant?) {
        stuckCount += 1
        if let holder {
            lockHolders.insert(holder.key)
            printNotice("\(holder.name.excerpt) seems to send while it holds a lock, so it is no longer interrupted")
        }
        if stuckCount == Self.stuckLimit {
            printNotice("locks have stopped \(stuckCount) runs, so no more steps are interrupted")
        }
    }

    /// Keeps the run if it fails in the same way with at most `limit` decisions.
    private func fails(_ schedule: ExploredSchedule, batch: Int? = nil, limit: Int = .max, _ state: inout Shrinking)
        -> Bool
    {
        guard state.canRun else { return false }
        var schedule = schedule
        schedule.decisionLimit = limit
        // A failure that takes twice as long would not make a better story.
        let lateStep = state.best.steps + max(Self.leastStepsToFail, state.best.steps)
        let endsIfLate = state.best.hasCluster && schedule.stepLimit == .max
        if endsIfLate { schedule.stepLimit = lateStep }
        var outcome = run(
            seed: state.seed,
            batch: batch ?? state.best.batch,
            schedule,
            hurrying: state.hurriedCondition
        )
        state.userMoments = outcome.userMoments
        // A late run is charged as a whole run, so that ending it early shortens the search.
        let steps = endsIfLate && outcome.steps > lateStep ? max(outcome.steps, length.steps) : outcome.steps
        // A stuck run has waited for half a second.
        let cost = outcome.stuckStep == nil ? (runs: 1, steps: steps) : (runs: 200, steps: 200 * state.found.steps)
        state.runsLeft -= cost.runs
        state.stepsLeft -= cost.steps
        guard Self.failAlike(outcome, state.found), outcome.decisions.count <= limit else { return false }
        outcome.strategyRun = outcome.strategyRun ?? state.best.strategyRun
        state.best = outcome
        return true
    }

    /// Without one of its faults, a run can differ so much that few of its decisions apply. Its strategy still does.
    private func removeFaults(_ strategy: Strategy, _ state: inout Shrinking) {
        var best: Outcome { state.best }
        func fails(with faults: some Sequence<Decision>) -> Bool {
            self.fails(ExploredSchedule(strategy, faults: Array(faults)), &state)
        }
        // Leaving out later faults changes nothing before them. So the shortest failing prefix ends with a cause.
        var tooFew = -1
        while case let enough = best.faults.count, enough - tooFew > 1 {
            let count = (tooFew + enough + 1) / 2
            if !fails(with: best.faults.prefix(count)) || best.faults.count >= enough { tooFew = count }
        }
        let earlier = Array(best.faults.dropLast())
        guard let cause = best.faults.last, !earlier.isEmpty, !fails(with: [cause]) else { return }
        let stepsLeft = max(0, state.stepsLeft)
        let share = Self.stepLimit(for: best)
        state.stepsLeft = Self.faultStepsFactor * share + stepsLeft
        defer { state.stepsLeft = min(state.stepsLeft, stepsLeft) }
        if failsSooner(with: cause, strategy, steps: share, &state) { return }
        // The reserve is for trying the other faults alone.
        state.stepsLeft -= share
        withoutActuallyEscaping({ (faults: [Decision]) in fails(with: faults + [cause]) }) { fails in
            var shrinker = StepShrinker(budget: Self.shrinkingLimit.runs, fails: fails)
            _ = shrinker.shrink(earlier)
        }
        state.stepsLeft += share
        // The last fault may only reveal what an earlier one has caused.
        let others = best.faults.dropLast()
        for (index, fault) in others.reversed().enumerated() where best.faults.count > 1 && !fails(with: [fault]) {
            _ = failsSooner(with: fault, strategy, steps: state.stepsLeft / (others.count - index), &state)
        }
    }

    /// Tries a fault alone at earlier times, because other faults often only shift the timing so that it hits.
    ///
    /// The latest run must have had no other fault, so that its moments are those of these runs.
    ///
    /// - Parameter steps: how many it may spend.
    private func failsSooner(with fault: Decision, _ strategy: Strategy, steps: Int, _ state: inout Shrinking) -> Bool {
        let reserve = state.stepsLeft - steps
        guard case .fault(let lane, let number, _) = fault else { return false }
        if lane == Decision.surpriseLane {
            let offer = number % Decision.offerLimit
            return (0..<min(offer, Self.earlierOfferLimit)).contains {
                let earlier = Decision.fault(lane: lane, number: number - offer + $0, movedTo: nil)
                return fails(ExploredSchedule(strategy, faults: [earlier]), &state)
            }
        }
        let gaps = Array(zip(state.userMoments, state.userMoments.dropFirst()))
        let commits = gaps.filter(\.0.isTurn)
        let stepsToFail = max(Self.leastStepsToFail, 2 * (state.best.steps - (state.best.lastFaultStep ?? 0)))
        var random = SimulationRandom(seed: state.seed)
        for attempt in 0..<Self.moveLimit where !gaps.isEmpty && state.stepsLeft > reserve {
            // Early gaps make short runs. In a short gap, a message is probably on its way.
            let pool = commits.isEmpty || attempt % 3 == 2 ? gaps : commits
            let drawn = (0..<2).map { _ in pool[Int.random(in: 0..<min(pool.count, 12 + attempt), using: &random)] }
            guard let (start, end) = drawn.min(by: { $0.1.time - $0.0.time < $1.1.time - $1.0.time }) else { break }
            let time = UInt64.random(in: start.time + 1...end.time, using: &random)
            var schedule = ExploredSchedule(strategy, faults: [.fault(lane: lane, number: number, movedTo: time)])
            schedule.stepLimit = end.step + stepsToFail
            if fails(schedule, &state) { return true }
        }
        return false
    }

    private static func stepLimit(for found: Outcome) -> Int {
        if found.skipsEmptyBatches { return shrinkingLimit.fullSteps }
        return found.hasCluster ? shrinkingLimit.clusterSteps : shrinkingLimit.steps
    }

    private func shrink(_ found: Outcome, seed: UInt64, _ strategy: Strategy, hurrying condition: String?) -> Outcome {
        let steps = Self.stepLimit(for: found)
        var state = Shrinking(seed: seed, found: found, hurriedCondition: condition, best: found, stepsLeft: steps)
        var attempts = 1..<UInt64(1 + min(200, steps / max(1, found.steps) / 3))
        var best: Outcome { state.best }
        var faults: [Decision] { best.faults }
        @discardableResult
        func fails(_ schedule: ExploredSchedule, batch: Int? = nil, limit: Int = .max) -> Bool {
            self.fails(schedule, batch: batch, limit: limit, &state)
        }

        removeFaults(strategy, &state)
        if best.batch > 1, !best.hasCluster { fails(ExploredSchedule(replaying: best.decisions), batch: 1) }
        if faults.count < best.decisions.count { fails(ExploredSchedule(replaying: faults)) }
        if best.decisions.contains(where: \.isInterruption) {
            fails(ExploredSchedule(replaying: best.decisions.filter { !$0.isInterruption }))
        }
        // A cluster's runs are slow, and its story shows few of the remaining decisions.
        if best.hasCluster { state.runsLeft = min(state.runsLeft, Self.clusterReorderingRuns) }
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
            while state.canRun, !best.hasCluster || best.decisions.count <= Self.manyDecisions {
                let before = best.decisions.count
                var shrinker = StepShrinker<Decision>(budget: state.runsLeft) { fails(ExploredSchedule(replaying: $0)) }
                _ = shrinker.shrink(best.decisions)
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

    /// Whether the failures differ only in their numbers.
    private static func failAlike(_ one: Outcome, _ other: Outcome) -> Bool {
        func kind(of failure: any Error) -> String { "\(failure)".filter { !$0.isNumber && $0 != "-" } }
        return one.failure.map(kind) == other.failure.map(kind)
    }

    private func run(
        seed: UInt64,
        batch: Int,
        _ schedule: ExploredSchedule,
        _ story: Story? = nil,
        hurrying condition: String? = nil
    ) -> Outcome {
        var timeouts = Self.stepTimeoutsMilliseconds[...]
        var stuckStep: Int?
        while true {
            let run = ExploredRun(schedule, story: story, stepTimeoutMilliseconds: timeouts.removeFirst())
            run.hurriedCondition = condition
            let outcome = runOnce(seed: seed, batch: batch, run)
            if outcome.stuckStep == nil || outcome.stuckStep == stuckStep || timeouts.isEmpty { return outcome }
            stuckStep = outcome.stuckStep
        }
    }

    /// Runs the body. The caller dismantles the simulation.
    private func play(seed: UInt64, batch: Int, _ run: ExploredRun) -> (Simulation, thrown: (any Error)?) {
        var configuration = Simulation.Configuration()
        configuration.messagesPerBatch = batch
        let simulation = Simulation(seed: seed, configuration, run)
        var thrown: (any Error)?
        do {
            try simulation.world.observing { try body(simulation) }
            simulation.world.runReadyWork(atMost: ExploredSchedule.unfairSteps)
        } catch {
            thrown = error
        }
        // After a stuck step, helper threads may still run the user's code.
        simulation.world.helpers.wait()
        return (simulation, thrown)
    }

    private func runOnce(seed: UInt64, batch: Int, _ run: ExploredRun) -> Outcome {
        let (simulation, error) = play(seed: seed, batch: batch, run)
        var thrown = error
        defer { simulation.dismantle() }
        if thrown == nil, run.stuckStep == nil { simulation.checkSetAsideMessages() }
        if run.story != nil, run.unmetCondition != nil, run.stuckStep == nil { simulation.tellPausedJobs() }
        let recorded = simulation.world.currentFailure
        var isFromLateness = recorded == nil && run.hasTimeoutFromLateness && thrown?.isAskTimeout == true
        if isFromLateness {
            var violation: String?
            simulation.world.observing { violation = simulation.keptReplyViolation() }
            if let violation { thrown = SimulationError.violation(violation) }
            isFromLateness = violation == nil
        }
        for server in simulation.allMachines.compactMap(\.server) { run.coverage.add(server.work) }
        run.coverage.reached = simulation.world.properties.reached.mapValues { $0 ? 1 : 0 }
        var outcome = simulation.world.locked { state in
            Outcome(
                failure: run.isFailureIgnored || isFromLateness || run.stuckStep != nil ? nil : recorded ?? thrown,
                decisions: run.schedule.decisions,
                batch: batch,
                hasCluster: run.schedule.participants.hasCluster,
                skipsEmptyBatches: simulation.world.skipsEmptyBatches,
                steps: state.stepCount,
                fingerprint: run.fingerprint,
                lastIdleStep: run.lastIdleStep,
                sendPoints: run.schedule.pointCount,
                stuckStep: run.stuckStep,
                lockHolder: run.lockHolder,
                hasSkippedInterruption: run.schedule.hasSkippedInterruption,
                lastFaultStep: run.lastFaultStep,
                userMoments: run.userMoments,
                unmetCondition: run.unmetCondition,
                story: state.finishedStory,
                coverage: run.coverage,
                choices: run.schedule.choices
            )
        }
        if let source = run.schedule.strategy?.source {
            outcome.strategyRun = Replay(seed: seed, batch: batch, faults: outcome.faults)
            outcome.strategyRun?.strategy = source
        }
        // The crashes cancel the handlers and attempts that still wait.
        simulation.world.locked { $0.explored?.waits.hasRunEnded = true }
        simulation.crashAll()
        outcome.suspects = simulation.world.locked { $0.explored?.waits.suspects ?? [] }
        return outcome
    }
}
