import Conclave
import ConclaveClusterState

/// Warns of messages that wait for a kind that no server hosts.
struct UnhostedKinds {
    private let local: LocalServer
    private var awaitedSince: [ClusterName: Nanoseconds] = [:]
    private var warnings: WarningQuota<ClusterName>

    init(_ local: LocalServer) {
        self.local = local
        warnings = WarningQuota(limit: DurableLimit.kinds, interval: local.times.reminder)
    }

    var isEmpty: Bool { awaitedSince.isEmpty }

    /// Takes all kinds for which messages wait now.
    mutating func follow(_ kinds: Set<ClusterName>) {
        let now = local.now
        let before = exchange(&awaitedSince, with: [:])
        for kind in kinds.sorted() {
            let since = before[kind] ?? now
            awaitedSince[kind] = since
            // A deployment may leave a kind without a server for a moment.
            guard now >= since + local.times.shortWait, warnings.allows(kind, at: now) else { continue }
            let text = "messages for the kind \(kind) wait, because no server hosts it. Call ActorCluster.host for it"
            let hint = ". On a slow disk, such a call takes several syncs to have an effect"
            local.log(.warning, text + hint, ["kind": kind.text])
        }
    }
}

extension DurableTable {
    /// The kinds that have stored messages or timers, and no host.
    var unhostedKinds: Set<ClusterName> {
        let waiting = shards.filter { !$0.value.inboxes.isEmpty && map[$0.key].owner == 0 }
        return Set(waiting.keys.map(\.kind).filter { !$0.isKindOfJob })
    }
}
