import ConclaveLauncher
import ConclaveNet
import ConclaveText
import ConclaveTorture

extension TortureOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self = .defaults
        seconds = try arguments.time("--seconds", unit: .seconds, in: 2...7200) ?? seconds
        nodes = try arguments.integer("--nodes", in: 3...ClusterOptions.nodeRange.upperBound) ?? nodes
        clients = try arguments.integer("--clients", in: 1...128) ?? clients
        seed = try arguments.integer("--seed", in: 0...Int.max).map { UInt64($0) }
        if let text = arguments.values["--allowed-gap"] {
            guard let gap = Quantity(text)?.milliseconds(defaultUnit: "s"), (1000...3_600_000).contains(gap) else {
                throw UsageError(
                    message: "--allowed-gap: '\(text)' is not a time from 1 to 3600 seconds",
                    subcommand: .torture
                )
            }
            allowedGap = .milliseconds(gap)
        }
        encryption = try LinkEncryption(arguments, default: .off)
        outputDirectory = arguments.values["--output"] ?? outputDirectory
        replacements = try arguments.list("--replacements")?.map(Self.style)
        planFile = arguments.values["--plan"]
        guard planFile == nil || !arguments.has("--faults") else {
            throw UsageError(message: "--plan and --faults both choose the faults; pass only one", subcommand: .torture)
        }
        guard let list = try arguments.list("--faults")?.map(\.folded), list != ["all"] else { return }
        let names = list == ["none"] ? [] : list
        if let unknown = names.first(where: { TortureKind(rawValue: $0) == nil }) {
            let known = TortureKind.allCases.map(\.rawValue).joined(separator: ", ")
            throw UsageError(message: "--faults: there is no '\(unknown)'; choose from: \(known)", subcommand: .torture)
        }
        faults = TortureKind.allCases.filter { names.contains($0.rawValue) }
    }

    private static func style(named name: String) throws(UsageError) -> ReplacementStyle {
        if let style = ReplacementStyle(rawValue: name.folded) { return style }
        let known = ReplacementStyle.allCases.map(\.rawValue).joined(separator: ", ")
        throw UsageError(message: "--replacements: there is no '\(name)'; choose from: \(known)", subcommand: .torture)
    }
}
