import ConclavePlantedBugs
package import ConclaveProgram
import ConclaveSimulation
import ConclaveText

/// Runs a scenario from a file. If it fails, writes a trace and a timeline next to the file.
/// - Returns: `success` if the run does not fail, else the exit code of its failure.
package func playScenario(_ file: String) throws -> ExitCode {
    let input = InputFile(file)
    let scenario = try input.parse(.faults, ClusterScenario.init)
    if let planted = scenario.planted, scenario.bug == nil, scenario.actorBug == nil {
        throw CommandFailure(code: .dataError, message: "\(input.name): there is no bug \(planted.excerpt) to plant")
    }
    if let bug = scenario.bug, bug.isInStore, scenario.workload != .store {
        throw CommandFailure(code: .dataError, message: "\(input.name): \(bug.rawValue) needs '> workload store'")
    }
    let failure = CrashNotice.during("seed \(scenario.seed). To repeat it: conclave sim --scenario \(file)") {
        scenario.play(traceCapacity: FailureFiles.traceCapacity)
    }
    let report = PlayReport(
        file: input.isStandardInput ? "conclave-seed-\(scenario.seed)" : file,
        scenario: scenario,
        failure: failure
    )
    let isWritten = writeReports(report.files, input: input)
    StandardStreams.writeOutput(report.text)
    guard isWritten else { return .ioError }
    return failure.map { ExitCode($0.kind) } ?? .success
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
        var text = "seed \(scenario.seed) failed: \(failure.complaint)\n\n"
        if let bug = scenario.bug { text += "planted:   \(bug.rawValue), rule \(bug.rule). \(bug.summary)\n" }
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
    /// Nil if the scenario names no planted bug, or an unknown one.
    var bug: PlantedBug? { workload.isActorCluster ? nil : planted.flatMap { PlantedBug(rawValue: $0) } }

    /// Nil unless the scenario names a planted bug of its workload, and that runs on an actor cluster.
    var actorBug: ActorBug? {
        ActorBug.allCases.first { $0.workload == workload && $0.rawValue.folded == planted?.folded }
    }

    /// Runs the scenario. Returns nil if it does not fail.
    func play(traceCapacity: Int = 0) -> RaftRunFailure? {
        var options = options
        options.use(workload)
        options.traceCapacity = traceCapacity
        options.actorBug = actorBug?.rawValue
        if let bug { options.faultInjection = bug.faultInjection }
        do throws(RaftRunFailure) {
            _ = try RaftSimulation.run(seed: seed, options)
            return nil
        } catch {
            return error
        }
    }

    /// Whether a run has the same verdict as the scenario.
    var isConfirmed: Bool { play()?.verdict == verdict }
}
