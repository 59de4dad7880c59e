// What `conclave sim` does differently for an actor cluster, whose runs have no plans and no scenarios.

package import ConclaveClusterSimulation
package import ConclaveProgram
import ConclaveSimulation

extension ActorRunOptions {
    /// Nil if the options select the store or the registers.
    init?(_ options: SimulateOptions) {
        guard let workload = options.actorWorkload else { return nil }
        self.init(workload)
        (servers, profile, isRepeated) = (options.nodes, options.profile, options.isRepeated)
        faultPhase = .milliseconds(Int64(60_000 * options.minutes))
    }
}

/// Writes the last faults and log lines to a file, and prints how to repeat the run.
func reportActorFailure(_ failure: RaftRunFailure, _ options: SimulateOptions) -> ExitCode {
    let name = "conclave-seed-\(failure.seed)"
    let isWritten = writeReports(failure.evidence(named: name), input: nil)
    StandardStreams.writeOutput("faults and log: \(name).trace\nto repeat it:   \(options.replay(failure.seed))\n")
    return isWritten ? ExitCode(failure.kind) : .ioError
}

/// Plants each known bug of a workload, and prints what catches it.
/// - Returns: `success` if all are caught, else `violation`.
package func runPlantedBugs(of workload: ActorWorkloadKind) -> ExitCode {
    var caught = 0
    for bug in workload.bugs {
        let notice = "planted bug \(bug). To repeat it: conclave sim --planted --workload \(workload)"
        guard let failure = CrashNotice.during(notice, { ActorRun.find(bug) }) else {
            StandardStreams.writeOutput("\(bug): not caught within \(ActorRun.seedLimit) seeds\n")
            continue
        }
        caught += 1
        StandardStreams.writeOutput("\(bug): seed \(failure.seed): \(failure.verdict)\n")
    }
    StandardStreams.writeOutput("\n\(caught) of \(workload.bugs.count) bugs caught\n")
    return caught == workload.bugs.count ? .success : .violation
}
