package import ConclaveNet
package import ConclaveRaftLog
package import RaftCore

/// Allowed clock drift for leases, in percent. Any higher, and a lease would expire before it is renewed.
package let leaseDriftRange = 1...50

package struct NodeOptions: Equatable, Sendable {
    /// Must be in `peers` unless that is empty.
    var id: NodeID
    /// All founders of the cluster, including this server, ordered by id. Empty if the server joins a cluster.
    var peers: [NodePeer]
    /// The client address of a server in the cluster to join.
    package var join: HostAddress?
    /// The port for clients.
    var clientPort: UInt16
    /// The port for other servers. Must match this server's entry in `peers`.
    var peerPort: UInt16
    /// This server's own directory. The files `pid` and `log` in it belong to the launcher.
    var dataDirectory: String
    /// If nil, uses the stored id, then the joined cluster's id, then `unnamed`.
    package var clusterID: ClusterID?
    /// Lets a majority of `peers` found the cluster alone. Required when a single-server cluster first starts.
    package var isNewCluster = false
    package var httpPort = HTTPPort.automatic
    /// The assumed limit of clock drift for lease reads, in percent. Nil turns leases off.
    package var leaseDriftPercent: Int?
    package var resources = ResourceOptions()
    package var times = ServerTimes()
    package var access = AccessOptions()
    /// Raises the term on disk to at least this. Always safe: any message with a later term does the same.
    package var adoptedTerm: Term?
    /// See `RaftNodeOptions.routes`.
    package var routes: [NodeID: HostAddress] = [:]
    /// A `FaultProxy` through which this server connects to its peers.
    package var peerProxy: SocketAddress?
    /// See `ClockShiftFile`.
    package var clockShiftFile: String?
    /// Write one JSON object per event to standard output, see `NodeEvent`.
    package var json = false
    /// Stop as on SIGTERM when standard input ends, which means that the launcher has exited or crashed.
    package var untilStdinCloses = false

    package init(id: NodeID, peers: [NodePeer], clientPort: UInt16, peerPort: UInt16, dataDirectory: String) {
        self.id = id
        self.peers = peers
        self.clientPort = clientPort
        self.peerPort = peerPort
        self.dataDirectory = dataDirectory
    }
}

package struct NodePeer: Equatable, Sendable {
    package var id: NodeID
    package var address: HostAddress

    package init(id: NodeID, address: HostAddress) {
        self.id = id
        self.address = address
    }
}

extension ClusterID {
    /// The id of clusters that were started by hand without `--cluster-id`.
    package static let unnamed = ClusterID(high: 0, low: 0)
}
