import ConclaveLauncher
import ConclaveProgram
import ConclaveSimulation
import ConclaveSimulator
import ConclaveTorture

/// The checked arguments of a subcommand that `conclave-store` leaves out.
enum ToolRequest: Equatable {
    case simulate(SimulateOptions)
    case torture(TortureOptions)
    case check(CheckOptions)
    case inspect(InspectOptions)

    init(_ arguments: ScannedArguments) throws(UsageError) {
        switch arguments.subcommand {
        case .sim: self = .simulate(try SimulateOptions(arguments))
        case .torture: self = .torture(try TortureOptions(arguments))
        case .check: self = .check(try CheckOptions(arguments))
        case .inspect: self = .inspect(try InspectOptions(arguments))
        default: preconditionFailure("'\(arguments.subcommand.rawValue)' is a subcommand of the store")
        }
    }

    /// A probable mistake that does not prevent the command from running.
    var warning: String? {
        switch self {
        case .inspect(let options): options.warning
        case .simulate(let options) where options.plantsBugs && (options.plan ?? options.scenario) != nil:
            "--planted reads neither --plan nor --scenario"
        case .simulate(let options) where options.scenario != nil && options.plan != nil:
            "--plan is not read, because a scenario has its own faults"
        default: nil
        }
    }

    func run() async throws -> ExitCode {
        if let warning { StandardStreams.warn(warning) }
        switch self {
        case .simulate(let options):
            if options.plantsBugs {
                return try await runPlantedBugs(of: options.workload, scenarios: options.scenarioDirectory)
            }
            if let file = options.scenario { return try playScenario(file, tellsStory: options.tellsStory) }
            return try await runSimulation(options)
        case .torture(let options):
            return try await runTorture(options)
        case .check(let options):
            return try runCheck(options) { StandardStreams.writeOutput($0) }
        case .inspect(let options):
            try await printInspection(options)
            return .success
        }
    }
}
