import ConclavePlantedBugs
import ConclaveProgram
import ConclaveSimulation
import ConclaveSystem
import Foundation

/// The directory for the scenarios of planted bugs, one file `BUG.scenario` for each.
struct ScenarioFolder {
    let path: String

    /// Creates the directory if needed. Throws now if it is not writable, rather than after minutes of work.
    init(_ path: String) throws(CommandFailure) {
        self.path = path
        try makeDirectory(path, option: "--scenarios")
        let probe = "\(path)/.conclave-\(CurrentProcess.id)"
        let action = "write in \(path) (choose another --scenarios DIR)"
        try attempt(action, FileDescriptor.open(probe, [.writeOnly, .create])).close()
        try? FileSystem.remove(probe)
    }

    func file(of trial: PlantedTrial) -> String { "\(path)/\(trial.bug.rawValue).scenario" }

    /// Writes the scenario of a caught bug. Deletes an old scenario if the bug was not caught.
    func keep(_ outcome: PlantedTrial.Outcome, of trial: PlantedTrial) throws(CommandFailure) {
        let file = file(of: trial)
        switch outcome {
        case .caught(let found):
            guard let scenario = found.shrunk?.scenario else { return }
            let text = scenario.fileText(
                foundBy: "conclave sim --planted, with seed \(found.failure.seed)",
                file: file
            )
            do { try Data(text.utf8).write(to: URL(fileURLWithPath: file), options: .atomic) } catch {
                throw CommandFailure(code: .ioError, message: "cannot write \(file): \(error.localizedDescription)")
            }
        case .missed: try? FileSystem.remove(file)
        case .stopped: break
        }
    }
}
