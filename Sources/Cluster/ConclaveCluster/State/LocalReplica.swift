import Conclave
import ConclaveClusterState
import ConclaveCoding
import ConclaveRaft
import RaftCore

/// This server's replica of the cluster's state, and the Raft server that changes it.
final class LocalReplica: Sendable {
    let local: LocalServer
    let raft: RaftServer<ClusterMachine>
    let view: ReplicaView
    /// By the type of a durable actor. See `initialValue(of:)`.
    let initialValues = Guarded<[ObjectIdentifier: InitialValue]>([:])
    /// False in a simulation.
    let hasThreads: Bool
    private let restoreTime: Microseconds?
    private let jobLimitBytes: Int

    init(
        _ local: LocalServer,
        _ raft: RaftServer<ClusterMachine>,
        _ view: ReplicaView,
        restoreTime: Microseconds?,
        jobLimitBytes: Int,
        hasThreads: Bool
    ) {
        self.hasThreads = hasThreads
        self.local = local
        self.raft = raft
        self.view = view
        self.restoreTime = restoreTime.map { min($0, ClusterState.latestRestoreTime) }
        self.jobLimitBytes = jobLimitBytes
    }

    /// The command that a restored cluster must apply before it grants a token or adds a server. Nil afterwards.
    ///
    /// Also nil in a cluster that has grown without the command, which data format 3 lacks.
    var pendingRestore: ClusterCommand? {
        guard let restoreTime, view.content.ownership.restoreTime != restoreTime,
            raft.status.current.configuration.members == [local.id]
        else { return nil }
        return .restored(at: restoreTime)
    }

    func memberStatus(_ ownership: Ownership) -> MemberStatus {
        let all = raft.status.current.configuration.members
        let isAnyAbsent = all.contains { server in
            guard let membership = ownership.membership(of: server) else { return true }
            return membership.phase == .suspended
        }
        return MemberStatus(all: all, isAnyAbsent: isAnyAbsent, ownership: ownership)
    }

    /// Reads this server's replica as it is. What `query` sends is in order with the results of the commits.
    func read(_ query: DurableQuery) { raft.readLocally(QueryCompletion(.durable(query)) { _ in }) }

    /// The memory limit of all indexes together.
    var indexLimitBytes: Int? { raft.memoryLimit.map { $0.totalBytes / 8 } }

    /// Logs what has come near a limit. Do not call this while the replica may be replaying old entries.
    func reviewSizes() {
        let lines = view.sizes.review(at: local.now) {
            let content = view.content
            return SizeLedger.Totals(
                stateBytes: view.sizes.stateBytes,
                stateLimitBytes: raft.memoryLimit?.stateBytes,
                stuck: content.stuck,
                stuckLimitBytes: stuckLimitBytes,
                kinds: content.shards.kinds.count,
                names: content.nameCount,
                singletons: content.ownership.singletons.count,
                jobLimitBytes: jobLimitBytes,
                indexes: view.reads.sizes,
                indexLimitBytes: indexLimitBytes
            )
        }
        for line in lines { local.log(line.isWarning ? .warning : .info, line.text, line.fields) }
    }

    /// The memory for `StuckInboxes`: a quarter of the limit for all state.
    var stuckLimitBytes: Int? { raft.memoryLimit.map { $0.stateBytes / 4 } }
}
