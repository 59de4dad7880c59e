import ConclaveNet
import ConclaveStoreNode

extension ClusterOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self = .defaults
        access = try AccessOptions(arguments)
        nodes = try arguments.integer("--nodes", in: Self.nodeRange) ?? nodes
        let highestBase = portRange.upperBound - Self.peerPortOffset - nodes + 1
        basePort = try arguments.integer("--port", in: 1...highestBase) ?? basePort
        dataDirectory = arguments.values["--data"] ?? dataDirectory
        restoreFile = arguments.values["--restore"]
        replacedServers = try ServerReplacement.servers(in: arguments, of: nodes)
        leaseDriftPercent = try arguments.percent("--lease-reads", in: leaseDriftRange)
        resources = try ResourceOptions(arguments)
        times = try ServerTimes(arguments)
        json = arguments.has("--json")
        httpPort = try HTTPPort(arguments)
        hasFaults = arguments.has("--faults")
        if hasFaults, httpPort == .off {
            throw UsageError(message: "--faults needs the page. Leave out '--http-port off'", subcommand: .cluster)
        }
        if hasFaults, !access.advertisedHost.isLoopback {
            throw UsageError(
                message: "--faults works only over loopback. Leave out --host and --advertise",
                subcommand: .cluster
            )
        }
    }
}
