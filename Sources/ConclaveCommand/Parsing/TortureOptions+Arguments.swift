import ConclaveLauncher
import ConclaveNet
import ConclaveText
import ConclaveTorture

extension TortureOptions {
    static let specifications = [
        OptionSpec(name: "--seconds", placeholder: "N", help: "length of the fault plan, 2 to 7200 (default 60)"),
        OptionSpec(name: "--nodes", short: "-n", placeholder: "N", help: "number of servers, 3 to 9 (default 5)"),
        OptionSpec(name: "--clients", placeholder: "N", help: "number of clients, 1 to 128 (default 16)"),
        OptionSpec(name: "--seed", placeholder: "S", help: "selects the fault plan (default: a random one)"),
        OptionSpec(name: "--faults", placeholder: "LIST", help: "comma-separated faults, or 'none' (default: all)"),
        OptionSpec(
            name: "--allowed-gap",
            placeholder: "N",
            help: "seconds that writes may fail while no fault is active (default 3)"
        ),
        LinkEncryption.specification,
        OptionSpec(
            name: "--output",
            placeholder: "DIR",
            help: "where runs keep their files (default ./conclave-torture)"
        ),
    ]

    static let notes = """
        Starts a cluster of its own on free ports, and injects one fault after another while clients use registers,
        counters and lists. Checks that their history is linearizable, that no acknowledged write is lost, and that all
        servers recover from each fault and end with the same state.

          kill         kill a minority of the servers or all of them, and restart them
          pause        stop a minority with SIGSTOP, and resume it
          partition    cut the links between two groups; sometimes one server still reaches both
          one-way      cut only the links from one server, or only those to it
          slow         delay all messages to and from some servers
          thin         limit the bandwidth to and from some servers, and write a large value
          disk         kill a server, leave a torn write or a flipped bit in its log, and restart it
          membership   add a new server and remove an old one; sometimes kill the leader meanwhile
          clock        give one server a wrong time of day, and let it lead; the machine's clock stays

        The same seed and options repeat the plan, but not the timing of the processes. A run ends at the first
        violation. Ctrl-C ends the current fault and judges what was recorded; a second Ctrl-C skips the final checks.

        Exit codes: 0 passed, 1 a server failed, 2 violation, 3 unavailable without a fault, 4 undecided.
        """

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
                    verb: .torture
                )
            }
            allowedGap = .milliseconds(gap)
        }
        encryption = try LinkEncryption(arguments)
        outputDirectory = arguments.values["--output"] ?? outputDirectory
        guard let list = try arguments.list("--faults")?.map(\.folded), list != ["all"] else { return }
        let names = list == ["none"] ? [] : list
        if let unknown = names.first(where: { TortureKind(rawValue: $0) == nil }) {
            let known = TortureKind.allCases.map(\.rawValue).joined(separator: ", ")
            throw UsageError(message: "--faults: there is no '\(unknown)'; choose from: \(known)", verb: .torture)
        }
        faults = TortureKind.allCases.filter { names.contains($0.rawValue) }
    }
}
