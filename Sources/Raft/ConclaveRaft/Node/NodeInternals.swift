package import Conclave
package import ConclaveNet
package import ConclaveRaftLog
package import RaftCore

/// The settings of a `RaftNode` that only this package's own servers need. None of them changes a guarantee.
package struct NodeInternals: Sendable {
    /// Replaces the hash of the cluster's name.
    package var clusterID: ClusterID?
    /// Stored in the membership, so that operators find all servers.
    package var clientAddress: HostAddress?
    /// Receives what the node would otherwise publish as events and log lines.
    package var observer: (any NodeObserver)?
    /// Makes the error that `ActorSystem.run` throws after a failure of the node.
    package var serviceError: @Sendable (RaftNodeError) -> any Error = { $0 }
    /// The name under which operators know the memory limit.
    package var memoryOption = "memoryLimitBytes"
    /// Whether the memory limit is only a default. The program's own memory may then still fill its container.
    package var hasDefaultMemoryLimit = false
    /// The options that operators raise for a slow disk.
    package var timeoutOptions = "electionTimeout and requestTimeout"
    /// False if the program warns of the state's size itself.
    package var warnsOfStateSize = true
    /// See `IndexJump`. False if the state machine raises its own tokens.
    package var raisesIndexAfterRestore = true
    /// The public options replace the times, the memory limit, the snapshot policy and the tail of the log.
    package var consensus = ConsensusOptions()
    /// See `RaftServerConfiguration.hasStandby`.
    package var hasStandby = true
    /// The limit of connections from peers. Nil keeps the transport's default.
    package var maximumConnections: Int?
    /// See `RaftServerConfiguration.runsAlone`.
    package var runsAlone = false
    /// Records the refusals on the node's links over TCP.
    package var refusals: RefusalLog?
    /// A fault proxy for all links.
    package var proxy: SocketAddress?
    /// See `HarnessReporter`.
    package var reportsToHarness = false
    /// Replaces the system's clock, for tests.
    package var clock: AgreedClock?
    /// Only for tests.
    package var probe: (any ServerProbe)?
}

/// Receives what happens in a node. Its methods are called on the node's actors, and must not block.
package protocol NodeObserver: Sendable {
    /// Called once, before the node's actors start.
    func opened(_ recovered: Recovered)
    func record(_ event: RaftEvent)
    func record(_ event: NetworkEvent)
    func record(_ standing: MemberStanding)
    /// The node has stopped, because one of its actors failed.
    func failed(_ reason: ExitReason)
}
