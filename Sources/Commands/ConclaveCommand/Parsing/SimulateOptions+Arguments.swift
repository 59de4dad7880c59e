import ConclaveLauncher
import ConclaveSimulation
import ConclaveSimulator
import ConclaveText

extension SimulateOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self = .defaults
        firstSeed = try arguments.integer("--seed", in: 0...Int.max).map { UInt64($0) } ?? firstSeed
        tellsStory = arguments.has("--story")
        if tellsStory { runs = 1 }
        if let count = try arguments.integer("--runs", in: 0...1_000_000_000) { runs = count == 0 ? nil : count }
        if let text = arguments.values["--minutes"] {
            let time = Quantity(text)?.milliseconds(defaultUnit: "minutes").map { Double($0) / 60_000 }
            guard let number = Double(text) ?? time, (0.01...1_440).contains(number) else {
                throw UsageError(
                    message: "--minutes: '\(text)' is not a number of minutes; use 0.01 to 1440",
                    subcommand: .sim
                )
            }
            minutes = number
        }
        nodes = try arguments.integer("--nodes", in: ClusterOptions.nodeRange) ?? nodes
        if let name = arguments.values["--profile"] {
            guard let known = FaultProfile(rawValue: name.trimmed.folded) else {
                let names = FaultProfile.allCases.map(\.rawValue).joined(separator: ", ")
                throw UsageError(message: "--profile: there is no '\(name)'; choose one of: \(names)", subcommand: .sim)
            }
            profile = known
        }
        if let name = arguments.values["--workload"] { try chooseWorkload(name, arguments) }
        plan = arguments.values["--plan"]
        isRepeated = arguments.has("--twice")
        scenario = arguments.values["--scenario"]
        plantsBugs = arguments.has("--planted")
        guard let directory = arguments.values["--scenarios"] else { return }
        guard plantsBugs else {
            throw UsageError(
                message: "--scenarios: only valid with --planted; to run a scenario, pass --scenario FILE",
                subcommand: .sim
            )
        }
        scenarioDirectory = directory
    }

    private mutating func chooseWorkload(_ name: String, _ arguments: ScannedArguments) throws(UsageError) {
        guard let known = WorkloadKind(rawValue: name) else {
            let message = "--workload: there is no '\(name)'; choose one of: \(WorkloadKind.names)"
            throw UsageError(message: message, subcommand: .sim)
        }
        if known.isActorCluster, arguments.values["--scenarios"] != nil {
            throw UsageError(
                message: "--scenarios: --workload \(name) saves no planted bugs; leave it out",
                subcommand: .sim
            )
        }
        workload = known
    }
}
