import Conclave
import ConclaveRaft

/// Does for jobs what needs no runner: proposes `reviewJobs` when it is due, and logs jobs that no server takes.
struct JobUpkeep {
    typealias Owner = ActorRef<DurableOwner.Message>

    enum Event: Sendable {
        case reviewed(Result<ClusterAnswer, RaftError>)
        case counted([Backlog], hasOldJobs: Bool)
    }

    /// The jobs of one kind that no server takes.
    struct Backlog: Sendable {
        let kind: ClusterName
        let count: Int
        let hasRunner: Bool
    }

    private let parts: ClusterParts
    /// Nil while a command is in flight.
    private var reviewsAt: UInt64? = 0
    private var countsAt: UInt64 = 0
    /// Why the last review was not admitted.
    private var gap: VersionGap?
    private var upgradeWarnings = WarningLimit()
    /// Of the kinds that have had a backlog at each count since their first.
    private var warnings: [ClusterName: WarningLimit] = [:]

    init(_ parts: ClusterParts) { self.parts = parts }

    mutating func follow(_ content: ReplicaView.Content, _ owner: Owner) {
        guard content.ownership.membership(of: parts.own)?.phase == .active else { return }
        let now = parts.now
        if now >= reviewsAt ?? .max, let time = content.reviewsJobsAt, time <= parts.replicaView.timeOfDay {
            reviewsAt = nil
            let completion = CommandCompletion<ClusterMachine> { owner.send(.jobs(.reviewed($0))) }
            parts.server.propose(DurableCommand.reviewJobs.encoded, completion)
        }
        guard now >= countsAt, parts.hasMajority else { return }
        countsAt = now + 5 * parts.times.lease
        parts.readReplica(
            DurableQuery { [parts] table in
                let hasOldJobs = !table.map.hasJobRecords && table.shards.keys.contains(where: \.kind.isKindOfJob)
                let backlogs = table.jobs.backlogs(parts.replicaView.content.ownership)
                owner.send(.jobs(.counted(backlogs, hasOldJobs: hasOldJobs)))
            }
        )
    }

    mutating func take(_ event: Event) {
        let now = parts.now
        let lease = parts.times.lease
        switch event {
        case .reviewed(let result):
            gap = if case .failure(.notAdmitted(let gap)) = result { gap } else { nil }
            reviewsAt = now + (gap?.found == nil ? parts.times.tick / 2 : parts.times.patience)
        case .counted(let backlogs, let hasOldJobs):
            if let gap, hasOldJobs, upgradeWarnings.allows(at: now, every: 150 * lease) {
                let text = "this server runs no jobs until all members have its release. Older servers still do: \(gap)"
                parts.log(.warning, text, printed: true)
            }
            warnings = warnings.filter { kind, _ in backlogs.contains { $0.kind == kind } }
            // A deployment may leave a kind without a server for a moment.
            for backlog in backlogs
            where warnings[backlog.kind, default: WarningLimit()].allows(at: now, every: 150 * lease, grace: 10 * lease)
            {
                let cause =
                    backlog.hasRunner
                    ? "no server's build can read them. Deploy one that can, or cancel them"
                    : "no server runs this kind. Call ActorCluster.run for it, or cancel them"
                let text = "jobs of the kind \(backlog.kind) wait, \(backlog.count) in all, because \(cause)"
                parts.log(.warning, text, ["kind": backlog.kind.text], printed: true)
            }
        }
    }
}

extension JobTable {
    fileprivate func backlogs(_ ownership: Ownership) -> [JobUpkeep.Backlog] {
        kinds.sorted { $0.key < $1.key }.compactMap { name, kind in
            let hasRunner = !kind.activeRunners(ownership).isEmpty
            let count = hasRunner ? kind.unreadableCount(ownership) : kind.waitingCount + kind.delayedCount
            return count > 0 ? JobUpkeep.Backlog(kind: name, count: count, hasRunner: hasRunner) : nil
        }
    }
}
