import Conclave
package import ConclaveProgram
import ConclaveSimulation
import ConclaveSystem
import ConclaveText
import Dispatch
import Foundation
import Synchronization

/// Runs seeds of a simulated cluster on all cores, until all are done, one has failed, or the user presses Ctrl-C.
/// - Returns: for the first failed seed `violation`, `noProgress`, or `software` if the simulation itself failed.
///   Otherwise `success`, or `unknownOutcome` if the verdict is undecided.
package func runSimulation(_ options: SimulateOptions) async throws -> ExitCode {
    let plan = try options.plan.map { try readPlan($0, options) }
    let stop = StopFlag()
    let seeds = SeedRange(options, stop)
    let (results, found) = AsyncStream.makeStream(of: SeedResult.self)
    let signals = StopSignals()
    let watching = stop.raise(on: signals.received)
    defer { withExtendedLifetime(signals) { watching.cancel() } }
    let workers = min(ActorSystem.processorCount, options.runs ?? .max)
    for worker in 0..<workers {
        // A simulation blocks its thread, so each worker has its own.
        DispatchQueue(label: "conclave.simulation.\(worker)").async {
            while let seed = seeds.next() { found.yield(simulate(seed, options, plan)) }
            found.yield(.done)
        }
    }
    var verdict = SimulationVerdict(plan: plan, runs: options.runs)
    guard let failure = await judge(results, workers, seeds, &verdict) else { return verdict.exitCode }
    // Shrink on a separate thread. With one processor, blocking this task's thread would prevent handling Ctrl-C.
    return await withCheckedContinuation { continuation in
        DispatchQueue(label: "conclave.shrinking").async {
            continuation.resume(returning: report(failure, options, plan, stop))
        }
    }
}

private enum SeedResult: Sendable {
    case held(RaftRunReport)
    case failed(RaftRunFailure)
    case done
}

private final class SeedRange: Sendable {
    private let left: Mutex<(next: UInt64, count: Int)>
    private let stop: StopFlag

    init(_ options: SimulateOptions, _ stop: StopFlag) {
        left = Mutex((options.firstSeed, options.runs ?? .max))
        self.stop = stop
    }

    func next() -> UInt64? {
        left.withLock { left in
            guard left.count > 0, !stop.isUp else { return nil }
            defer { left = (left.next &+ 1, left.count - 1) }
            return left.next
        }
    }

    /// Starts no more seeds. Running ones are finished.
    func end() { left.withLock { $0.count = 0 } }
}

private func simulate(_ seed: UInt64, _ options: SimulateOptions, _ plan: FaultPlan?) -> SeedResult {
    do throws(RaftRunFailure) {
        let report = try CrashNotice.during("seed \(seed). To repeat it: \(options.replay(seed))") {
            () throws(RaftRunFailure) -> RaftRunReport in
            var run = runOptions(options, plan, seed: seed)
            run.tellsStory = options.tellsStory && seed == options.firstSeed
            return try RaftSimulation.run(seed: seed, run)
        }
        return .held(report)
    } catch {
        return .failed(error)
    }
}

private func runOptions(_ options: SimulateOptions, _ plan: FaultPlan?, seed: UInt64) -> RaftRunOptions {
    var run = RaftRunOptions()
    run.use(options.workload)
    run.nodes = options.nodes
    run.profile = options.profile(of: seed)
    run.faultPhase = .milliseconds(Int64(60_000 * options.minutes))
    run.plan = plan
    run.hasWrongClocks = true
    // The times of a written plan assume the default timeouts.
    run.drawsSettings = plan == nil && !options.workload.isActorCluster
    run.isRepeated = options.isRepeated
    return run
}

/// Prints the progress until all workers are done, and then the verdict. Returns the first failure.
private func judge(
    _ results: AsyncStream<SeedResult>,
    _ workers: Int,
    _ seeds: SeedRange,
    _ verdict: inout SimulationVerdict
) async -> RaftRunFailure? {
    var tally = SimulationTally()
    var story = ""
    var working = workers
    var failure: RaftRunFailure?
    let start = ContinuousClock.now
    let processorStart = SystemClock.processorTime
    var progress = ProgressLine()
    for await result in results {
        switch result {
        case .held(let report):
            tally.add(report)
            verdict.add(report)
            story += report.storyText
        case .failed(let other):
            failure = failure ?? other
            seeds.end()
        case .done: working -= 1
        }
        progress.show(tally.line(after: ContinuousClock.now - start))
        if working == 0 { break }
    }
    progress.clear()
    StandardStreams.writeOutput(story + tally.line(after: ContinuousClock.now - start) + "\n")
    let processorTime = SystemClock.processorTime - processorStart
    StandardStreams.writeOutput(tally.closingLine(processorTime: processorTime) + "\n")
    StandardStreams.writeOutput(failure.map { "verdict: \($0.kind.title)\n" } ?? verdict.text)
    return failure
}

private func report(
    _ failure: RaftRunFailure,
    _ options: SimulateOptions,
    _ plan: FaultPlan?,
    _ stop: StopFlag
) -> ExitCode {
    StandardStreams.writeOutput("\nseed \(failure.seed) failed: \(failure.violation)\n")
    stop.lower()
    let replay = options.replay(failure.seed)
    let (scenario, again) = CrashNotice.during("seed \(failure.seed). To repeat it: \(replay)") {
        let scenario = shrink(failure, runOptions(options, plan, seed: failure.seed), stop)
        // Replay the scenario to record a trace of its final events.
        return (scenario, scenario.play(traceCapacity: FailureFiles.traceCapacity) ?? failure)
    }
    let report = FailureReport(failure: again, scenario: scenario, original: replay)
    let isWritten = writeReports(report.files, input: options.plan.map(InputFile.init))
    StandardStreams.writeOutput(report.text)
    return isWritten ? ExitCode(failure.kind) : .ioError
}

private func shrink(_ failure: RaftRunFailure, _ options: RaftRunOptions, _ stop: StopFlag) -> ClusterScenario {
    // Such a run has no plan, and ends at its failure.
    if options.profile.isLife { return ClusterScenario(seed: failure.seed, options, verdict: failure.verdict) }
    let plan = options.plan ?? RaftSimulation.plan(seed: failure.seed, options)
    StandardStreams.writeError(
        "looking for a smaller scenario with fewer than \(plan.steps.count) faults; Ctrl-C keeps the smallest so far\n"
    )
    var tries = 0
    return ClusterScenario.shrunk(
        from: failure,
        options,
        budget: 1_000,
        onTry: { faults in
            tries += 1
            if tries % 20 == 0 { StandardStreams.writeError("\(tries) runs, now \(faults) faults\n") }
        },
        goesOn: { !stop.isUp }
    )
}

private func readPlan(_ file: String, _ options: SimulateOptions) throws(CommandFailure) -> FaultPlan {
    let input = InputFile(file)
    let plan = try input.parse(.faults) { (lines) throws(TextError) in
        try FaultPlan(lines, for: runOptions(options, nil, seed: options.firstSeed))
    }
    if plan.steps.isEmpty { StandardStreams.warn("\(input.name) has no faults, so none will happen") }
    return plan
}
