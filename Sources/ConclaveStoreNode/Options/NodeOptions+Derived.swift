import Conclave
import ConclaveNet
package import ConclaveRaft
import RaftCore
import RaftLog

extension NodeOptions {
    /// The number of servers assumed to share this machine. A server that joins one on its own host assumes three
    /// others.
    private var servers: Int {
        guard let own = peers.first(where: { $0.id == id }) else {
            return join?.host == access.advertisedHost.host ? 4 : 1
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

    /// What this server tells the others about itself.
    func record(clientPort: UInt16, peerPort: UInt16, _ identity: LogIdentity) -> MemberRecord {
        let peerAddress = peers.first { $0.id == id }?.address ?? access.advertisedHost.with(port: peerPort)
        return MemberRecord(
            id,
            peerAddress: "\(peerAddress)",
            clientAddress: "\(access.advertisedHost.with(port: clientPort))",
            incarnation: identity.incarnation
        )
    }

    /// The founders are unknown if the server joins a cluster.
    var raftConfiguration: RaftServerConfiguration {
        var configuration = RaftServerConfiguration(
            id: id,
            founders: Configuration(
                voters: peers.map(\.id),
                records: peers.map { MemberRecord($0.id, peerAddress: "\($0.address)") }
            ),
            seed: UInt64.random(in: .min ... .max),
            process: UInt64.random(in: .min ... .max)
        )
        configuration.isNewCluster = isNewCluster
        configuration.options.timing.leaseDriftPercent = leaseDriftPercent
        configuration.options.memoryLimit = memoryLimit
        configuration.options.requestTimeout = .milliseconds(resources.requestTimeoutMilliseconds)
        configuration.options.waitsForLeader = true
        configuration.options.snapshotPolicy.logBytes = resources.snapshotBytes
        configuration.options.snapshotPolicy.entries = resources.snapshotEntries
        configuration.options.setTimes(heartbeat: times.heartbeat, electionTimeout: times.electionTimeout)
        return configuration
    }
}
