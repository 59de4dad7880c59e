package import ConclaveProgram
package import ConclaveSimulation

/// Plants each known bug of a workload, and prints what catches it.
/// - Returns: `success` if all are caught, else `violation`.
package func runPlantedBugs(of workload: WorkloadKind) -> ExitCode {
    let bugs = ActorBug.allCases.filter { $0.workload == workload }
    var caught = 0
    for bug in bugs {
        let notice = "planted bug \(bug). To repeat it: conclave sim --planted --workload \(workload)"
        guard let failure = CrashNotice.during(notice, { bug.find() }) else {
            StandardStreams.writeOutput("\(bug): not caught within \(ActorBug.seedLimit) seeds\n")
            continue
        }
        caught += 1
        StandardStreams.writeOutput("\(bug): seed \(failure.seed): \(failure.verdict)\n")
    }
    StandardStreams.writeOutput("\n\(caught) of \(bugs.count) bugs caught\n")
    return caught == bugs.count ? .success : .violation
}
