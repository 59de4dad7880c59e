import ConclaveNet
import ConclaveRaftLog
import ConclaveStoreNode
import ConclaveText
import RaftCore

extension NodeOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        _ = try arguments.required("--id")
        let number = try arguments.integer("--id", in: 1...Int(Int32.max))!
        let id = NodeID(UInt64(number))
        let (peers, join) = try Self.parseCluster(arguments, id)
        let ownAddress = peers.first { $0.id == id }?.address
        let routes = try Self.parseRoutes(try arguments.list("--routes") ?? [])
        let contacts = (join.map { [$0] } ?? peers.map(\.address)) + routes.map(\.address)
        let access = try AccessOptions(arguments, own: ownAddress, contacts: contacts)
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
                subcommand: .node
            )
        }
        guard clientPort != peerPort else {
            throw UsageError(
                message: "--client-port and the peer port are equal; choose different ports",
                subcommand: .node
            )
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
        for route in routes { self.routes[route.id] = route.address }
        clockShiftFile = arguments.values["--clock-shift-file"]
        if let text = arguments.values["--peer-proxy"] {
            peerProxy = try parseAddress(text, what: "--peer-proxy", subcommand: .node).numeric
            guard peerProxy != nil else {
                throw UsageError(message: "--peer-proxy needs an IP address", subcommand: .node)
            }
        }
        if let text = arguments.values["--cluster-id"] {
            guard let parsed = ClusterID(hex: text.trimmed) else {
                throw UsageError(message: "--cluster-id: '\(text)' is not 32 hexadecimal digits", subcommand: .node)
            }
            clusterID = parsed
        }
        leaseDriftPercent = try arguments.percent("--lease-reads", in: leaseDriftRange)
        resources = try ResourceOptions(arguments)
        times = try ServerTimes(arguments)
        if let text = arguments.values["--adopt-term"] {
            guard let number = UInt64(text.trimmed), number <= Term.latest.rawValue else {
                throw UsageError(
                    message: "--adopt-term: '\(text)' is not a term; copy it from the server's log",
                    subcommand: .node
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
    ) throws(UsageError) -> (peers: [NodePeer], join: HostAddress?) {
        if let text = arguments.values["--join"] {
            guard !arguments.has("--peers") else {
                throw UsageError(
                    message: "--peers founds a cluster and --join joins one; pass only one",
                    subcommand: .node
                )
            }
            return ([], try parseAddress(text, what: "--join", subcommand: .node))
        }
        _ = try arguments.required("--peers")
        let peers = try parsePeers(try arguments.list("--peers") ?? [])
        guard peers.contains(where: { $0.id == id }) else {
            let known = peers.map { String($0.id.rawValue) }.joined(separator: ", ")
            throw UsageError(
                message: "--id \(id.rawValue) is not in --peers, which has \(known); list this server too",
                subcommand: .node
            )
        }
        return (peers, nil)
    }

    private static func parsePeers(_ items: [String]) throws(UsageError) -> [NodePeer] {
        var peers: [NodePeer] = []
        for item in items {
            let peer = try parsePeer(item, of: "--peers")
            if peers.contains(where: { $0.id == peer.id }) {
                throw UsageError(message: "--peers lists server \(peer.id.rawValue) twice", subcommand: .node)
            }
            if peers.contains(where: { $0.address == peer.address }) {
                throw UsageError(
                    message: "--peers gives port \(peer.address.port) to two servers on one host",
                    subcommand: .node
                )
            }
            peers.append(peer)
        }
        guard ClusterOptions.nodeRange.contains(peers.count) else {
            let most = ClusterOptions.nodeRange.upperBound
            throw UsageError(
                message: "--peers lists \(peers.count) servers; at most \(most) are supported",
                subcommand: .node
            )
        }
        return peers.sorted { $0.id < $1.id }
    }

    private static func parseRoutes(_ items: [String]) throws(UsageError) -> [NodePeer] {
        var routes: [NodePeer] = []
        for item in items {
            let route = try parsePeer(item, of: "--routes")
            if routes.contains(where: { $0.id == route.id }) {
                throw UsageError(message: "--routes lists server \(route.id.rawValue) twice", subcommand: .node)
            }
            routes.append(route)
        }
        return routes
    }

    private static func parsePeer(_ item: String, of option: String) throws(UsageError) -> NodePeer {
        let sides = item.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard sides.count == 2, let colon = sides[1].lastIndex(of: ":") else {
            throw UsageError(
                message: "\(option): '\(item)' is not of the form ID=HOST:PORT, as in 1=127.0.0.1:7101",
                subcommand: .node
            )
        }
        let id = try parseInteger(
            sides[0],
            in: 1...Int(Int32.max),
            what: "\(option), the id in '\(item)'",
            subcommand: .node
        )
        let portText = sides[1][sides[1].index(after: colon)...]
        _ = try parseInteger(portText, in: portRange, what: "\(option), the port in '\(item)'", subcommand: .node)
        return NodePeer(id: NodeID(UInt64(id)), address: try parseAddress(sides[1], what: option, subcommand: .node))
    }
}
