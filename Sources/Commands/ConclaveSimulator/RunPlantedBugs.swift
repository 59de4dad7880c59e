import Conclave
import ConclavePlantedBugs
package import ConclaveProgram
package import ConclaveSimulation
import Dispatch
import Synchronization

/// Plants each known bug of a workload in a simulated cluster. Prints how many seeds it took to catch it, which
/// checker caught it, and the length of its scenario. Writes each scenario to a file when it is found.
/// - Parameter directory: for the scenarios. The bugs of an actor cluster get none.
/// - Returns: `success` if all bugs are caught within their bounds and have short scenarios that reproduce them. After
///   Ctrl-C, `unknownOutcome` instead. `ioError` if a scenario cannot be written, else `violation`.
package func runPlantedBugs(of workload: WorkloadKind, scenarios directory: String) async throws -> ExitCode {
    let folder = workload.isActorCluster ? nil : try ScenarioFolder(directory)
    let command = "conclave sim --planted" + (workload.isActorCluster ? " --workload \(workload)" : "")
    let stop = StopFlag()
    let signals = StopSignals()
    let watching = stop.raise(on: signals.received)
    defer { withExtendedLifetime(signals) { watching.cancel() } }
    let (results, found) = AsyncStream.makeStream(of: TrialEvent.self)
    let trials = PlantedTrial.trials(of: workload)
    // The longest runs start first, so that no processor waits for them at the end.
    let queue = TrialQueue(trials.indices.sorted { trials[$0].faultPhase > trials[$1].faultPhase })
    for worker in 0..<min(ActorSystem.processorCount, trials.count) {
        // A simulation blocks its thread, so each worker has its own.
        DispatchQueue(label: "conclave.planted.\(worker)").async {
            while let place = queue.next() {
                let bug = trials[place].bug.rawValue
                let outcome = CrashNotice.during("planted bug \(bug). To repeat it: \(command)") {
                    trials[place].run(goesOn: { !stop.isUp }, onStep: { found.yield(.step(place, $0)) })
                }
                found.yield(.outcome(place, outcome))
            }
        }
    }
    var record = PlantedRecord(trials: trials, folder: folder)
    StandardStreams.writeOutput(PlantedTable.header + "\n")
    for await event in results {
        record.add(event)
        if record.isComplete { break }
    }
    return record.close(isStopped: stop.isUp)
}

private enum TrialEvent: Sendable {
    case step(Int, PlantedTrial.Step)
    case outcome(Int, PlantedTrial.Outcome)
}

private final class TrialQueue: Sendable {
    private let left: Mutex<ArraySlice<Int>>

    init(_ places: [Int]) { left = Mutex(places[...]) }

    func next() -> Int? { left.withLock { $0.popFirst() } }
}

private struct PlantedRecord {
    let trials: [PlantedTrial]
    let folder: ScenarioFolder?
    private var outcomes: [Int: PlantedTrial.Outcome] = [:]
    private var steps: [Int: PlantedTrial.Step] = [:]
    /// The number of trials in the printed table. A line is printed when all earlier trials are finished.
    private var printed = 0
    private var progress = ProgressLine()
    private var failure: CommandFailure?

    init(trials: [PlantedTrial], folder: ScenarioFolder?) {
        self.trials = trials
        self.folder = folder
    }

    var isComplete: Bool { outcomes.count == trials.count }

    mutating func add(_ event: TrialEvent) {
        switch event {
        case .step(let place, let step): steps[place] = step
        case .outcome(let place, let outcome):
            steps[place] = nil
            outcomes[place] = outcome
            do { try folder?.keep(outcome, of: trials[place]) } catch {
                failure = failure ?? error
            }
            while let outcome = outcomes[printed] {
                progress.clear()
                if let line = PlantedTable.line(trials[printed], outcome) { StandardStreams.writeOutput(line + "\n") }
                printed += 1
            }
        }
        let line = line
        progress.show(line)
    }

    /// `3 of 16 bugs tried; trustsLateCompletions: seed 41; votesForAnyLog: caught, 12 faults left`.
    private var line: String {
        let working = steps.sorted { $0.key < $1.key }.map { place, step in
            switch step {
            case .runs(let seed): "\(trials[place].bug.rawValue): seed \(seed)"
            case .shrinks(let faults): "\(trials[place].bug.rawValue): caught, \(faults) faults left"
            }
        }
        // Only two trials fit on the line.
        let shown = working.prefix(2) + (working.count > 2 ? ["and \(working.count - 2) more"] : [])
        return (["\(outcomes.count) of \(trials.count) bugs tried"] + shown).joined(separator: "; ")
    }

    /// Prints the summary. After Ctrl-C (`isStopped`), missing results and long scenarios are not failures.
    func close(isStopped: Bool) -> ExitCode {
        progress.clear()
        var caught = [PlantedTrial]()
        var wanting = [String]()
        for (trial, outcome) in trials.indices.map({ (trials[$0], outcomes[$0] ?? .stopped) }) {
            switch outcome {
            case .stopped: break
            case .missed: wanting.append(trial.bug.rawValue)
            case .caught(let found):
                caught.append(trial)
                guard let shrunk = found.shrunk else { continue }
                let isShown = isStopped ? shrunk.isReplayed : shrunk.isShort
                if !isShown { wanting.append(trial.bug.rawValue) }
            }
        }
        StandardStreams.writeOutput("\n\(isStopped ? "stopped: " : "")\(caught.count) of \(trials.count) bugs caught\n")
        if let folder, let example = caught.first {
            StandardStreams.writeOutput(
                "their scenarios: \(folder.path)/BUG.scenario\n"
                    + "to play one:     conclave sim --scenario \(folder.file(of: example))\n"
            )
        }
        if let failure {
            StandardStreams.writeError("conclave: \(failure.message)\n")
            return failure.code
        }
        if wanting.isEmpty { return isStopped ? .unknownOutcome : .success }
        StandardStreams.writeError(
            "conclave: not caught within their bounds, or without a short scenario: \(wanting.joined(separator: ", "))\n"
        )
        return .violation
    }
}
