import ConclaveStoreNode

package enum ProgramSubcommand: String, CaseIterable {
    case cluster
    case node
    case client
    case sim
    case torture
    case check
    case status
    case members
    case add
    case remove
    case promote
    case demote
    case change
    case transfer
    case snapshot
    case health
    case hash
    case recover
    case inspect
    case completion

    var summary: String {
        switch self {
        case .cluster: "start a whole cluster on this machine and keep it running"
        case .node: "run one server"
        case .client: "send commands to a server"
        case .sim: "simulate clusters with faults"
        case .torture: "run a real cluster under faults and check what its clients saw"
        case .check: "check whether a recorded history is linearizable"
        case .status: "show the status of all servers"
        case .members: "list the members of a cluster and their addresses"
        case .add: "add a server to a cluster"
        case .remove: "remove a server from a cluster"
        case .promote: "give a learner a vote"
        case .demote: "turn a voter into a learner"
        case .change: "add, promote, demote and remove several servers in one step"
        case .transfer: "transfer leadership to another server"
        case .snapshot: "save or check a backup, or take a snapshot on every server so that logs can be truncated"
        case .health: "check whether all servers are healthy"
        case .hash: "check whether all servers have the same data"
        case .recover: "start a new cluster from one server's data after a majority is lost"
        case .inspect: "show the actors, servers and durable state of a program that has started an inspector"
        case .completion: "print the script that completes subcommands and options in bash, zsh or fish"
        }
    }

    package var usage: String {
        switch self {
        case .cluster: "conclave cluster [--nodes N] [--port PORT] [--data DIR] [options]"
        case .node:
            "conclave node --id N (--peers 1=HOST:PORT,… | --join HOST:PORT) --client-port PORT --data DIR [options]"
        case .torture: "conclave torture [--seconds N] [--nodes N] [--clients N] [--seed S] [--faults LIST] [options]"
        case .check: "conclave check FILE [--timeline FILE]"
        case .sim:
            "conclave sim [--seed S] [--runs N] [--minutes M] [--nodes N] [--profile NAME] [--plan FILE]"
                + "\n       conclave sim --scenario FILE"
                + "\n       conclave sim --planted [--scenarios DIR]"
        case .client: "conclave client [-h HOST] [-p PORT] [--resp3] [COMMAND [ARGUMENT…]]"
        case .add: "conclave add ID HOST:PORT [--learner] [options]     # its peer port"
        case .change: "conclave change (add ID HOST:PORT [learner] | promote ID | demote ID | remove ID)… [options]"
        case .remove, .promote, .demote: "conclave \(rawValue) ID [options]"
        case .transfer: "conclave transfer [ID] [options]"
        case .recover: "conclave recover --data DIR [--yes] [options]"
        case .completion: "conclave completion bash|zsh|fish"
        case .inspect: "conclave inspect [WHAT] [options]"
        case .snapshot: "conclave snapshot [save FILE | status FILE] [options]"
        case .status, .members, .health, .hash: "conclave \(rawValue) [options]"
        }
    }

    /// The fixed words that may follow the subcommand.
    package var nestedSubcommands: [String] {
        switch self {
        case .snapshot: ["save", "status"]
        case .change: ["add", "promote", "demote", "remove"]
        case .completion: CompletionShell.allCases.map(\.rawValue)
        case .inspect:
            [
                "actors", "cluster", "kinds", "keys", "show", "set-aside", "jobs", "retry", "discard", "cancel",
                "count", "history",
            ] + RepairSubcommand.allCases.map(\.rawValue)
        default: []
        }
    }

    var options: [OptionSpec] {
        let help = OptionSpec(name: "--help", short: self == .client ? nil : "-h", help: "print this text")
        return switch self {
        case .cluster: Self.clusterOptions + AccessOptions.specifications + ResourceOptions.specifications + [help]
        case .node: Self.nodeOptions + AccessOptions.specifications + ResourceOptions.specifications + [help]
        case .client: Self.clientOptions + [help]
        case .sim: ToolSubcommands.simulateOptions + [help]
        case .torture: ToolSubcommands.tortureOptions + [help]
        case .check: ToolSubcommands.checkOptions + [help]
        case .recover: Self.recoverOptions + [help]
        case .completion: [help]
        case .inspect: ToolSubcommands.inspectOptions + [help]
        case .add: [OptionSpec(name: "--learner", help: "no vote until it is promoted")] + Self.adminOptions + [help]
        case .status:
            [OptionSpec(name: "--watch", help: "refresh every second, until Ctrl-C")] + Self.adminOptions + [help]
        case .snapshot:
            [OptionSpec(name: "--force", help: "for save: replace another cluster's backup")] + Self.adminOptions + [
                help
            ]
        case .members, .remove, .promote, .demote, .change, .transfer, .health, .hash:
            Self.adminOptions + [help]
        }
    }

    private static let leaseReads = OptionSpec(
        name: "--lease-reads",
        placeholder: "PERCENT",
        help: "faster reads, safe if clocks drift by less than PERCENT (default: off; see below)"
    )
    private static let heartbeat = OptionSpec(
        name: "--heartbeat",
        placeholder: "MS",
        help: "time between a leader's messages in milliseconds, 5 to 10000 (default 100; see below)"
    )
    private static let electionTimeout = OptionSpec(
        name: "--election-timeout",
        placeholder: "MS",
        help: "replace a leader that is silent for MS ms, 2 to 100 heartbeats (default: 3 heartbeats)"
    )

    private static let clusterOptions = [
        OptionSpec(
            name: "--nodes",
            short: "-n",
            placeholder: "N",
            help: "number of servers, 1 to \(ClusterOptions.nodeRange.upperBound) (default 3)"
        ),
        OptionSpec(
            name: "--port",
            short: "-p",
            placeholder: "PORT",
            help:
                "client port of server 1; the others follow (default 7001). Peer ports start \(ClusterOptions.peerPortOffset) above"
        ),
        OptionSpec(
            name: "--data",
            short: "-d",
            placeholder: "DIR",
            help: "directory for the data (default ./conclave-data); created if missing"
        ),
        HTTPPort.specification,
        OptionSpec(name: "--faults", help: "let the live page kill, pause and replace servers, cut links, and write"),
        OptionSpec(
            name: "--restore",
            placeholder: "FILE",
            help: "start a new cluster from a backup; DIR must be empty"
        ),
        OptionSpec(name: "--replace", placeholder: "LIST", help: "replace these servers if they have lost their data"),
        leaseReads,
        heartbeat,
        electionTimeout,
        OptionSpec(name: "--json", help: "print each event as a JSON object on one line"),
    ]

    private static let nodeOptions = [
        OptionSpec(name: "--id", placeholder: "N", help: "this server's id; reuse it only after 'conclave remove'"),
        OptionSpec(
            name: "--peers",
            placeholder: "LIST",
            help: "found a cluster of these servers, this one included: 1=127.0.0.1:7101,2=…"
        ),
        OptionSpec(
            name: "--routes",
            placeholder: "LIST",
            help: "connect to these servers through a proxy or a tunnel: 2=127.0.0.1:9102,3=…"
        ),
        OptionSpec(
            name: "--join",
            placeholder: "HOST:PORT",
            help: "join the cluster of the server at this client address, and wait for 'conclave add'"
        ),
        OptionSpec(name: "--client-port", placeholder: "PORT", help: "port for clients"),
        HTTPPort.specification,
        OptionSpec(
            name: "--peer-port",
            placeholder: "PORT",
            help: "port for the other servers (default: this server's port in --peers)"
        ),
        OptionSpec(name: "--data", placeholder: "DIR", help: "this server's own directory; created if missing"),
        OptionSpec(
            name: "--cluster-id",
            placeholder: "HEX",
            help: "32 hexadecimal digits, the same on all servers (default: as in the data, or zero)"
        ),
        leaseReads,
        heartbeat,
        electionTimeout,
        OptionSpec(
            name: "--adopt-term",
            placeholder: "N",
            help: "accept the others' term N, once, if the server's log says to pass this option"
        ),
        OptionSpec(
            name: "--peer-proxy",
            placeholder: "HOST:PORT",
            help: "connect to the other servers through this fault proxy (for launchers)"
        ),
        OptionSpec(
            name: "--clock-shift-file",
            placeholder: "FILE",
            help: "add the seconds in this file (4 bytes, little endian) to the clock (for tests)"
        ),
        OptionSpec(
            name: "--new-cluster",
            help: "found the cluster with a majority, without waiting for the others; first start only"
        ),
        OptionSpec(name: "--json", help: "print each event as a JSON object on one line"),
        OptionSpec(name: "--until-stdin-closes", help: "stop when standard input ends (for launchers)"),
    ]

    private static let recoverOptions = [
        OptionSpec(name: "--data", short: "-d", placeholder: "DIR", help: "directory of the server whose data is kept"),
        OptionSpec(name: "--kind", placeholder: "KIND", help: "store or program, if the data does not show it"),
        OptionSpec(name: "--restore", placeholder: "FILE", help: "replace the data with this backup of the store"),
        OptionSpec(name: "--id", placeholder: "N", help: "for --restore: the server's id"),
        OptionSpec(name: "--yes", help: "do not ask for confirmation"),
        OptionSpec(name: "--force", help: "recover even if a majority is intact, or another server has more data"),
        AccessOptions.passwordSpecification,
    ]

    private static let adminOptions = [
        OptionSpec(
            name: "--endpoints",
            placeholder: "LIST",
            help: "client addresses to ask: 127.0.0.1:7001,127.0.0.1:7002,…"
        ),
        OptionSpec(name: "--port", short: "-p", placeholder: "PORT", help: "client port of the one server to ask"),
        OptionSpec(name: "--host", short: "-h", placeholder: "HOST", help: "the host to ask (default 127.0.0.1)"),
        AccessOptions.passwordSpecification,
        OptionSpec(name: "--json", help: "print JSON objects, one per line"),
    ]

    private static let clientOptions = [
        OptionSpec(name: "--host", short: "-h", placeholder: "HOST", help: "the server's address (default 127.0.0.1)"),
        OptionSpec(name: "--port", short: "-p", placeholder: "PORT", help: "the server's client port (default 7001)"),
        AccessOptions.passwordSpecification,
        OptionSpec(name: "--resp3", help: "use version 3 of the protocol (default: 2)"),
    ]
}
