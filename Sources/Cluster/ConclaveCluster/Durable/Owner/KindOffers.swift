import ConclaveClusterState
import ConclaveRaft

/// Offers the kinds that this server hosts until the log has recorded them for its membership. A pure value.
///
/// It waits until `Upkeep` has upgraded the table. So this server never owns a shard of an older table.
struct KindOffers {
    private let times: LeaseTimes
    /// The kinds that this server hosts, sorted.
    private(set) var kinds: [ClusterName] = []
    private var fields: [ClusterName: BuildFields] = [:]
    /// The membership whose `host` command was applied, by kind.
    private var recorded: [ClusterName: UInt64] = [:]
    /// When each kind may be offered again.
    private var offersAt: [ClusterName: Nanoseconds] = [:]

    init(_ times: LeaseTimes) { self.times = times }

    /// Whether this process is active, and has no kind left to offer.
    func areRecorded(for membership: MembershipEntry?) -> Bool {
        guard let membership, membership.phase == .active else { return false }
        return kinds.allSatisfy { recorded[$0] == membership.epoch }
    }

    mutating func add(_ kind: ClusterName, _ fields: BuildFields) {
        kinds = (kinds + [kind]).sorted()
        self.fields[kind] = fields
    }

    mutating func follow(_ owned: OwnedShards, at now: Nanoseconds, _ effects: inout [OwnerEffect]) {
        guard let membership = owned.membership, membership.phase == .active, owned.view.hasAgreedTime,
            !owned.content.shards.version.needsUpgrade
        else { return }
        let known = owned.content.shards.kinds
        for kind in kinds where recorded[kind] != membership.epoch && now >= offersAt[kind] ?? 0 {
            guard let fields = fields[kind] else { preconditionFailure("a hosted kind has no fields") }
            if known[kind] != nil || known.count < DurableLimit.kinds {
                offersAt[kind] = now + times.proposalRetry
                // The replica has this membership, and so all that earlier processes have recorded.
                let additions = fields.additions(to: known[kind]?.fields ?? [:])
                effects.append(.offer(kind, memberEpoch: membership.epoch, additions))
            } else {
                offersAt[kind] = now + times.refusalRetry
                let text = "\(kind) does not run: a cluster has at most \(DurableLimit.kinds) durable kinds"
                effects.append(.log(.error, text))
            }
        }
    }

    mutating func offered(_ kind: ClusterName, memberEpoch: UInt64, _ result: Result<ClusterAnswer, RaftError>) {
        if case .success(.done) = result { recorded[kind] = memberEpoch }
    }
}
