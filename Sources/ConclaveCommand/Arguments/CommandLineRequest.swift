import ConclaveNet
import ConclaveSimulation
import RaftCore
import RaftLog

/// The parsed and checked arguments. Parsing reads the files with secrets, and changes nothing.
enum CommandLineRequest: Equatable {
    /// Nil means the overview.
    case help(Verb?)
    case version
    case cluster(ClusterOptions)
    case node(NodeOptions)
    case client(ClientOptions)
    case simulate(SimulateOptions)
    case torture(TortureOptions)
    case check(CheckOptions)
    case admin(AdminOptions)
    case recover(RecoverOptions)

    /// Parses the arguments after the program name.
    init(arguments: [String]) throws(UsageError) {
        guard let first = arguments.first else {
            throw UsageError(message: "no command given: 'conclave cluster' starts three servers")
        }
        let rest = Array(arguments.dropFirst())
        switch first {
        case "--help", "-h", "help":
            self = .help(rest.first.flatMap(Verb.init))
        case "--version":
            self = .version
        default:
            guard let verb = Verb(rawValue: first) else { throw Self.unknownVerb(first) }
            self = try Self.parse(verb, rest)
        }
    }

    private static func unknownVerb(_ word: String) -> UsageError {
        let known = Verb.allCases.map(\.rawValue)
        let hint =
            closestSpelling(to: word, among: known + ["--help", "--version"]).map { "did you mean '\($0)'?" }
            ?? "choose one of: \(known.joined(separator: ", "))"
        let kind = word.hasPrefix("-") ? "option" : "verb"
        return UsageError(message: "there is no \(kind) '\(word)'; \(hint)")
    }

    private static func parse(_ verb: Verb, _ arguments: [String]) throws(UsageError) -> Self {
        let scanned = try ScannedArguments(arguments, verb: verb, wordsEndOptions: verb == .client)
        if scanned.has("--help") { return .help(verb) }
        if [.cluster, .node, .sim, .torture, .recover].contains(verb), let word = scanned.words.first {
            throw UsageError(message: "unexpected argument '\(word)': options begin with --", verb: verb)
        }
        return switch verb {
        case .cluster: .cluster(try ClusterOptions(scanned))
        case .node: .node(try NodeOptions(scanned))
        case .client: .client(try ClientOptions(scanned))
        case .sim: .simulate(try SimulateOptions(scanned))
        case .torture: .torture(try TortureOptions(scanned))
        case .check: .check(try CheckOptions(scanned))
        case .recover:
            .recover(
                RecoverOptions(dataDirectory: try scanned.required("--data"), isConfirmed: scanned.has("--yes"))
            )
        case .status, .members, .add, .remove, .promote, .demote, .change, .transfer, .snapshot, .health, .hash:
            .admin(try AdminOptions(verb, scanned))
        }
    }
}

private let portRange = 1...65535

extension ServerTimes {
    fileprivate init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init()
        let heartbeat = try arguments.integer("--heartbeat", in: Self.heartbeatRange) ?? 100
        let (least, most) = (Self.electionTimeoutRange.lowerBound, Self.electionTimeoutRange.upperBound)
        let range = least * heartbeat...most * heartbeat
        self.heartbeat = .milliseconds(heartbeat)
        electionTimeout = .milliseconds(try arguments.integer("--election-timeout", in: range) ?? 3 * heartbeat)
    }
}

extension ClusterOptions {
    fileprivate init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init()
        access = try AccessOptions(arguments)
        nodes = try arguments.integer("--nodes", in: Self.nodeRange) ?? nodes
        let highestBase = portRange.upperBound - Self.peerPortOffset - nodes + 1
        basePort = try arguments.integer("--port", in: 1...highestBase) ?? basePort
        dataDirectory = arguments.values["--data"] ?? dataDirectory
        restoreFile = arguments.values["--restore"]
        leaseDriftPercent = try arguments.integer("--lease-reads", in: leaseDriftRange)
        resources = try ResourceOptions(arguments)
        times = try ServerTimes(arguments)
        json = arguments.has("--json")
        httpPort = try HTTPPort(arguments)
        hasFaults = arguments.has("--faults")
        if hasFaults, httpPort == .off {
            throw UsageError(message: "--faults needs the page. Leave out '--http-port off'", verb: .cluster)
        }
        if hasFaults, !access.advertisedHost.isLoopback {
            throw UsageError(
                message: "--faults works only over loopback. Leave out --host and --advertise",
                verb: .cluster
            )
        }
    }
}

extension NodeOptions {
    fileprivate init(_ arguments: ScannedArguments) throws(UsageError) {
        _ = try arguments.required("--id")
        let number = try arguments.integer("--id", in: 1...Int(Int32.max))!
        let id = NodeID(UInt64(number))
        let (peers, join) = try Self.parseCluster(arguments, id)
        let ownAddress = peers.first { $0.id == id }?.address
        let access = try AccessOptions(arguments, own: ownAddress, contacts: join.map { [$0] } ?? peers.map(\.address))
        _ = try arguments.required("--client-port")
        let clientPort = UInt16(try arguments.integer("--client-port", in: portRange)!)
        if join != nil { _ = try arguments.required("--peer-port") }
        let own = ownAddress?.port
        let peerPort = try arguments.integer("--peer-port", in: portRange).map(UInt16.init) ?? own ?? 0
        if let own, own != peerPort {
            throw UsageError(
                message: """
                    --peer-port is \(peerPort), but --peers says port \(own) for server \(number). Leave \
                    --peer-port out, or change --peers on all servers
                    """,
                verb: .node
            )
        }
        guard clientPort != peerPort else {
            throw UsageError(message: "--client-port and the peer port are equal; choose different ports", verb: .node)
        }
        self.init(
            id: id,
            peers: peers,
            clientPort: clientPort,
            peerPort: peerPort,
            dataDirectory: try arguments.required("--data")
        )
        self.join = join
        self.access = access
        if let text = arguments.values["--peer-proxy"] {
            peerProxy = try parseAddress(text, what: "--peer-proxy", verb: .node)
        }
        if let text = arguments.values["--cluster-id"] {
            guard let parsed = ClusterID(hex: text) else {
                throw UsageError(message: "--cluster-id: '\(text)' is not 32 hexadecimal digits", verb: .node)
            }
            clusterID = parsed
        }
        leaseDriftPercent = try arguments.integer("--lease-reads", in: leaseDriftRange)
        resources = try ResourceOptions(arguments)
        times = try ServerTimes(arguments)
        if let text = arguments.values["--adopt-term"] {
            guard let number = UInt64(text), number <= Term.latest.rawValue else {
                throw UsageError(
                    message: "--adopt-term: '\(text)' is not a term; copy it from the server's log",
                    verb: .node
                )
            }
            adoptedTerm = Term(number)
        }
        json = arguments.has("--json")
        httpPort = try HTTPPort(arguments)
        isNewCluster = arguments.has("--new-cluster")
        untilStdinCloses = arguments.has("--until-stdin-closes")
    }

    /// The founders of the cluster, or the address of a server to join.
    private static func parseCluster(
        _ arguments: ScannedArguments,
        _ id: NodeID
    ) throws(UsageError) -> (peers: [NodePeer], join: SocketAddress?) {
        if let text = arguments.values["--join"] {
            guard !arguments.has("--peers") else {
                throw UsageError(
                    message: "--peers founds a cluster and --join joins one; pass only one",
                    verb: .node
                )
            }
            return ([], try parseAddress(text, what: "--join", verb: .node))
        }
        let peers = try parsePeers(try arguments.required("--peers"))
        guard peers.contains(where: { $0.id == id }) else {
            let known = peers.map { String($0.id.rawValue) }.joined(separator: ", ")
            throw UsageError(
                message: "--id \(id.rawValue) is not in --peers, which has \(known); list this server too",
                verb: .node
            )
        }
        return (peers, nil)
    }

    private static func parsePeers(_ text: String) throws(UsageError) -> [NodePeer] {
        var peers: [NodePeer] = []
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            let peer = try parsePeer(item)
            if peers.contains(where: { $0.id == peer.id }) {
                throw UsageError(message: "--peers lists server \(peer.id.rawValue) twice", verb: .node)
            }
            if peers.contains(where: { $0.address == peer.address }) {
                throw UsageError(
                    message: "--peers gives port \(peer.address.port) to two servers on one host",
                    verb: .node
                )
            }
            peers.append(peer)
        }
        guard ClusterOptions.nodeRange.contains(peers.count) else {
            let most = ClusterOptions.nodeRange.upperBound
            throw UsageError(
                message: "--peers lists \(peers.count) servers; at most \(most) are supported",
                verb: .node
            )
        }
        return peers.sorted { $0.id < $1.id }
    }

    private static func parsePeer(_ item: Substring) throws(UsageError) -> NodePeer {
        let sides = item.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard sides.count == 2, let colon = sides[1].lastIndex(of: ":") else {
            throw UsageError(
                message: "--peers: '\(item)' is not of the form ID=HOST:PORT, as in 1=127.0.0.1:7101",
                verb: .node
            )
        }
        let id = try parseInteger(sides[0], in: 1...Int(Int32.max), what: "--peers, the id in '\(item)'", verb: .node)
        let portText = sides[1][sides[1].index(after: colon)...]
        _ = try parseInteger(portText, in: portRange, what: "--peers, the port in '\(item)'", verb: .node)
        return NodePeer(id: NodeID(UInt64(id)), address: try parseAddress(sides[1], what: "--peers", verb: .node))
    }
}

extension ClientOptions {
    fileprivate init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init()
        host = arguments.values["--host"] ?? host
        port = try arguments.integer("--port", in: portRange).map(UInt16.init) ?? port
        resp3 = arguments.has("--resp3")
        password = try SecretFile("--password-file", in: arguments)?.secret
        command = arguments.words
    }
}

extension SimulateOptions {
    fileprivate init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init()
        firstSeed = try arguments.integer("--seed", in: 0...Int.max).map { UInt64($0) } ?? firstSeed
        if let count = try arguments.integer("--runs", in: 0...1_000_000_000) { runs = count == 0 ? nil : count }
        if let text = arguments.values["--minutes"] {
            guard let number = Double(text), (0.01...1_440).contains(number) else {
                throw UsageError(
                    message: "--minutes: '\(text)' is not a number of minutes; use 0.01 to 1440",
                    verb: .sim
                )
            }
            minutes = number
        }
        nodes = try arguments.integer("--nodes", in: ClusterOptions.nodeRange) ?? nodes
        if let name = arguments.values["--profile"] {
            guard let known = FaultProfile(rawValue: name) else {
                let names = FaultProfile.allCases.map(\.rawValue).joined(separator: ", ")
                throw UsageError(message: "--profile: there is no '\(name)'; choose one of: \(names)", verb: .sim)
            }
            profile = known
        }
        plan = arguments.values["--plan"]
        isRepeated = arguments.has("--twice")
        scenario = arguments.values["--scenario"]
        plantsBugs = arguments.has("--planted")
        guard let directory = arguments.values["--scenarios"] else { return }
        guard plantsBugs else {
            throw UsageError(
                message: "--scenarios: only valid with --planted; to run a scenario, pass --scenario FILE",
                verb: .sim
            )
        }
        scenarioDirectory = directory
    }
}

func parseAddress(_ text: some StringProtocol, what: String, verb: Verb) throws(UsageError) -> SocketAddress {
    let address: SocketAddress
    do { address = try SocketAddress(String(text), loopbackOnly: false) } catch {
        throw UsageError(message: "\(what): \(error)", verb: verb)
    }
    guard !address.isWildcard else {
        throw UsageError(
            message: "\(what): \(address.host) is only for --host; use the server's own address",
            verb: verb
        )
    }
    return address
}
