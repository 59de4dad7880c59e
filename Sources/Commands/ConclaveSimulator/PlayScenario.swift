import ConclavePlantedBugs
package import ConclaveProgram
import ConclaveSimulation
import ConclaveText

/// Runs a scenario from a file. If it fails, writes a trace and a timeline next to the file.
/// - Returns: the exit code of the failure. Otherwise `success`, or `unknownOutcome` if the verdict is undecided.
package func playScenario(_ file: String, tellsStory: Bool = false) throws -> ExitCode {
    let input = InputFile(file)
    let scenario = try input.parse(.faults, ClusterScenario.init)
    if let planted = scenario.planted, scenario.bug == nil {
        throw CommandFailure(code: .dataError, message: "\(input.name): there is no bug \(planted.excerpt) to plant")
    }
    if let bug = scenario.bug, bug.part == .store, scenario.workload != .store {
        throw CommandFailure(code: .dataError, message: "\(input.name): \(bug.rawValue) needs '> workload store'")
    }
    var held: RaftRunReport?
    let failure = CrashNotice.during("seed \(scenario.seed). To repeat it: conclave sim --scenario \(file)") {
        scenario.play(traceCapacity: FailureFiles.traceCapacity, tellsStory: tellsStory) { held = $0 }
    }
    let report = PlayReport(
        file: input.isStandardInput ? "conclave-seed-\(scenario.seed)" : file,
        scenario: scenario,
        failure: failure
    )
    let isWritten = writeReports(report.files, input: input)
    // A failure may need no fault, and operators choose their own. So a scenario may list none.
    let hasFaults = !scenario.plan.steps.allSatisfy(\.fault.isHarmless)
    var verdict = SimulationVerdict(plan: hasFaults ? scenario.plan : nil, runs: 1)
    StandardStreams.writeOutput((held?.storyText ?? "") + report.text)
    if let held {
        verdict.add(held)
        StandardStreams.writeOutput(verdict.heading + verdict.skips)
    }
    guard isWritten else { return .ioError }
    return failure.map { ExitCode($0.kind) } ?? verdict.exitCode
}

struct PlayReport {
    let file: String
    let scenario: ClusterScenario
    let failure: RaftRunFailure?

    var files: [(file: String, text: String)] {
        failure?.evidence(named: file.hasSuffix(".scenario") ? String(file.dropLast(9)) : file) ?? []
    }

    /// The result, whether it matches the scenario's verdict, and the files.
    var text: String {
        guard let failure else {
            return "seed \(scenario.seed) held" + (scenario.verdict.map { ", but the scenario says: \($0)" } ?? "")
                + "\n"
        }
        var text = "seed \(scenario.seed) failed: \(failure.violation)\n\n"
        if let bug = scenario.bug, let rule = bug.rule {
            text += "planted:   \(bug.rawValue), rule \(rule). \(bug.summary)\n"
        }
        if let verdict = scenario.verdict {
            text +=
                "verdict:   " + (failure.verdict == verdict ? "the scenario's" : "not the scenario's: \(verdict)")
                + "\n"
        }
        for (file, _) in files {
            let name = file.hasSuffix(".html") ? "timeline: " : "trace:    "
            text += "\(name) \(file)\n"
        }
        return text
    }
}

extension ClusterScenario {
    /// Nil if the scenario names no planted bug, an unknown one, or one of another kind of cluster.
    var bug: PlantedBug? {
        guard let bug = planted.flatMap({ PlantedBug(rawValue: $0) }), bug.isListed(under: workload) else { return nil }
        return bug
    }

    /// Runs the scenario. If it does not fail, calls `onPass` and returns nil.
    func play(traceCapacity: Int = 0, tellsStory: Bool = false, onPass: (RaftRunReport) -> Void = { _ in })
        -> RaftRunFailure?
    {
        var options = options
        options.use(workload)
        options.traceCapacity = traceCapacity
        options.tellsStory = tellsStory
        if let bug { options.faultInjection = bug.faultInjection }
        do throws(RaftRunFailure) {
            onPass(try RaftSimulation.run(seed: seed, options))
            return nil
        } catch {
            return error
        }
    }

    /// Whether a run has the same verdict as the scenario.
    var isConfirmed: Bool { play()?.verdict == verdict }
}
