import ConclaveCommand
import ConclavePlantedBugs
import ConclaveRaft
import RaftCore

/// The command `conclave`, but its leaders commit with one server fewer than a majority. `Scripts/torture` uses it to
/// show that `conclave torture` finds a bug.
@main
enum PlantedConclave {
    static func main() async { await ConclaveCommand.main(probe: CountsTooFew()) }
}

private struct CountsTooFew: ServerProbe {
    let isOver = false
    let reportsWritesEarly = false
    let syncsInBackground = false
    private let bug = PlantedBug.countsTooFew.faultInjection

    func didHandle(_ input: CoreInput, _ core: inout RaftCore, applied: LogIndex) {
        // This bug ignores its second argument, the core before the input.
        bug.afterInput?(input, core, &core)
    }

    func willRestore(_ state: inout RestoredState) {}
    func didStart(_ core: RaftCore) {}
    func willReceive(_ message: RaftMessage, _ core: RaftCore) -> RaftMessage? { message }
    func willHandle(_ input: CoreInput, _ core: inout RaftCore) {}
    func willWrite(_ hardState: RaftHardState?, snapshot: LogPosition?, _ entries: [LogEntry]) {}
    func didWrite() {}
    func sendsBeforePersist(_ message: RaftMessage) -> Bool { false }
}
