import Conclave
import ConclaveKeyValue
import ConclaveNet
package import ConclaveRaft
import ConclaveRaftLog
import RaftCore

extension NodeOptions {
    /// The number of servers assumed to share this machine. A server that joins one on its own host assumes three
    /// others.
    private var servers: Int {
        guard let own = peers.first(where: { $0.id == id }) else {
            return join?.host == access.advertisedHost.host ? AvailableMemory.serversAfterJoin : 1
        }
        return peers.count { $0.address.host == own.address.host }
    }

    /// Threads beyond a server's share of the processors only add context switches.
    package var threads: Int { resources.threads ?? max(1, ActorSystem.processorCount / servers) }

    /// By default, an equal share for each server on this machine.
    package var memoryLimit: MemoryLimit {
        let share = { AvailableMemory.current.share(ofServers: servers, isLimitShared: false) }
        return MemoryLimit(totalBytes: resources.memoryBytes ?? share())
    }

    /// The addresses of the founders and of this server.
    func addresses(peerPort: UInt16) -> [NodeID: HostAddress] {
        var addresses = [id: access.advertisedHost.with(port: peerPort)]
        for peer in peers { addresses[peer.id] = peer.address }
        return addresses
    }

    /// The store's clusters have an id in place of a name.
    func raftOptions(cluster: ClusterID) -> RaftNodeOptions {
        var options = RaftNodeOptions(joining: "\(cluster)", id: id)
        options.members = Set(peers.map(\.id))
        options.isNewCluster = isNewCluster
        options.heartbeat = times.heartbeat
        options.electionTimeout = times.electionTimeout
        options.requestTimeout = .milliseconds(resources.requestTimeoutMilliseconds)
        options.leaseReadDriftPercent = leaseDriftPercent
        options.memoryLimitBytes = memoryLimit.totalBytes
        options.snapshotPolicy.logBytes = resources.snapshotBytes
        options.snapshotPolicy.entries = resources.snapshotEntries
        options.adoptedTerm = adoptedTerm
        options.encryption = access.encryption
        options.routes = routes
        options.internals.clusterID = cluster
        options.configureForStore()
        options.internals.maximumConnections = OpenFiles.peerConnections
        options.internals.proxy = peerProxy
        return options
    }
}
