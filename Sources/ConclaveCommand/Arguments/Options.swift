import ConclaveNet
import RaftCore
import RaftLog

struct ClusterOptions: Equatable {
    /// More servers on one machine add no protection. Three servers survive the loss of one, five the loss of two.
    static let nodeRange = 1...9
    /// The difference between a server's peer port and client port.
    static let peerPortOffset = 100

    var nodes = 3
    var basePort = 7001
    var httpPort = HTTPPort.automatic
    /// Links run through a proxy, and the page may inject faults.
    var hasFaults = false
    var dataDirectory = "./conclave-data"
    /// A backup with which to fill the empty data directory.
    var restoreFile: String?
    var leaseDriftPercent: Int?
    var resources = ResourceOptions()
    var times = ServerTimes()
    var access = AccessOptions()
    var json = false
}

/// Must be the same on all servers of a cluster.
struct ServerTimes: Equatable {
    /// In milliseconds.
    static let heartbeatRange = 5...10_000
    /// In heartbeats.
    static let electionTimeoutRange = 2...100

    var heartbeat = Duration.milliseconds(100)
    /// A follower starts an election when the leader has been silent for one to two timeouts.
    var electionTimeout = Duration.milliseconds(300)

    var arguments: [String] {
        func milliseconds(_ duration: Duration) -> String { "\(Int(duration / .milliseconds(1)))" }
        return ["--heartbeat", milliseconds(heartbeat), "--election-timeout", milliseconds(electionTimeout)]
    }
}

/// Allowed clock drift for leases, in percent. Any higher, and a lease would expire before it is renewed.
let leaseDriftRange = 1...50

struct NodeOptions: Equatable {
    /// Must be in `peers` unless that is empty.
    var id: NodeID
    /// All founders of the cluster, including this server, ordered by id. Empty if the server joins a cluster.
    var peers: [NodePeer]
    /// The client address of a server in the cluster to join.
    var join: SocketAddress?
    /// The port for clients.
    var clientPort: UInt16
    /// The port for other servers. Must match this server's entry in `peers`.
    var peerPort: UInt16
    /// This server's own directory. The files `pid` and `log` in it belong to the launcher.
    var dataDirectory: String
    /// If nil, uses the stored id, then the joined cluster's id, then `unnamed`.
    var clusterID: ClusterID?
    /// Lets a majority of `peers` found the cluster alone. Required when a single-server cluster first starts.
    var isNewCluster = false
    var httpPort = HTTPPort.automatic
    /// The assumed limit of clock drift for lease reads, in percent. Nil turns leases off.
    var leaseDriftPercent: Int?
    var resources = ResourceOptions()
    var times = ServerTimes()
    var access = AccessOptions()
    /// Raises the term on disk to at least this. Always safe: any message with a later term does the same.
    var adoptedTerm: Term?
    /// A `FaultProxy` through which this server connects to its peers.
    var peerProxy: SocketAddress?
    /// Write one JSON object per event to standard output, see `NodeEvent`.
    var json = false
    /// Stop as on SIGTERM when standard input ends, which means that the launcher has exited or crashed.
    var untilStdinCloses = false
}

struct NodePeer: Equatable {
    var id: NodeID
    var address: SocketAddress
}

struct ClientOptions: Equatable {
    var host = "127.0.0.1"
    var port: UInt16 = 7001
    var resp3 = false
    var patienceSeconds = 60
    var password: Secret?
    /// The command with its arguments. Empty for a prompt, or to read commands from standard input.
    var command: [String] = []
}

extension ClusterID {
    /// The id of clusters that were started by hand without `--cluster-id`.
    static let unnamed = ClusterID(high: 0, low: 0)
}
