import Conclave
import ConclaveClusterState
import ConclaveRaft

/// Logs the jobs and the stored messages that no server takes.
struct Backlogs {
    /// The jobs of one kind that no server takes.
    struct Backlog: Sendable {
        let kind: ClusterName
        let count: Int
        let hasRunner: Bool
    }

    private let local: LocalServer
    private let localStatus: LocalStatus
    private let replica: LocalReplica
    private var countsAt: Nanoseconds = 0
    private var countedRevision = 0
    /// The warning limits of the kinds that have had a backlog at each count since their first.
    private var warnings: [ClusterName: WarningLimit] = [:]
    private var unhosted: UnhostedKinds

    init(_ local: LocalServer, _ localStatus: LocalStatus, _ replica: LocalReplica) {
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        unhosted = UnhostedKinds(local)
    }

    mutating func follow(_ content: ReplicaView.Content, _ owner: ActorRef<DurableOwner.Message>) {
        guard content.ownership.membership(of: local.own)?.phase == .active else { return }
        let now = local.now
        guard now >= countsAt, localStatus.hasMajority else { return }
        countsAt = now + local.times.backlogCount
        countedRevision = content.revision
        replica.read(
            DurableQuery { [replica] table in
                let backlogs = table.jobs.backlogs(replica.view.content.ownership)
                owner.send(.counted(backlogs, unhosted: table.unhostedKinds))
            }
        )
    }

    /// The nanoseconds until a count can lead to a warning, unless the replica changes.
    func idleTime(_ content: ReplicaView.Content) -> Nanoseconds {
        countedRevision == content.revision && warnings.isEmpty && unhosted.isEmpty
            ? .max : local.idleTime(until: countsAt)
    }

    mutating func counted(_ backlogs: [Backlog], unhosted kinds: Set<ClusterName>) {
        unhosted.follow(kinds)
        let now = local.now
        warnings = warnings.filter { kind, _ in backlogs.contains { $0.kind == kind } }
        // A deployment may leave a kind without a server for a moment.
        for backlog in backlogs
        where warnings[backlog.kind, default: WarningLimit()].allows(
            at: now,
            every: local.times.reminder,
            grace: 2 * local.times.backlogCount
        ) {
            let cause =
                backlog.hasRunner
                ? "no server's build can read them. Deploy one that can, or cancel them"
                : "no server runs this kind. Call ActorCluster.run for it, or cancel them"
            let text = "jobs of the kind \(backlog.kind) wait, \(backlog.count) in all, because \(cause)"
            local.log(.warning, text, ["kind": backlog.kind.text])
        }
    }
}

extension JobTable {
    fileprivate func backlogs(_ ownership: Ownership) -> [Backlogs.Backlog] {
        kinds.sorted { $0.key < $1.key }.compactMap { name, kind in
            let hasRunner = !kind.activeRunners(ownership).isEmpty
            let count = hasRunner ? kind.unreadableCount(ownership) : kind.waitingCount + kind.delayedCount
            return count > 0 ? Backlogs.Backlog(kind: name, count: count, hasRunner: hasRunner) : nil
        }
    }
}
