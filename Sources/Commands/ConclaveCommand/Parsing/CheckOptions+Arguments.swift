import ConclaveLauncher
import ConclaveTorture

extension CheckOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        guard arguments.words.count == 1 else {
            throw UsageError(message: "'check' needs one file: \(ProgramSubcommand.check.usage)", subcommand: .check)
        }
        self.init(file: arguments.words[0], timelineFile: arguments.values["--timeline"])
    }
}
