import Conclave
import ConclaveClusterState
import ConclaveRaft

/// Offers the kinds that this server hosts until the log has recorded them for its membership. A pure value.
struct KindOffers {
    private let times: LeaseTimes
    /// The kinds that this server hosts, sorted.
    private(set) var kinds: [ClusterName] = []
    private var fields: [ClusterName: KindFields] = [:]
    /// The membership whose `host` command with fields was applied, by kind.
    private var recorded: [ClusterName: UInt64] = [:]
    private var upgradeWarnings = WarningLimit()
    /// When each kind may be offered again.
    private var offersAt: [ClusterName: Nanoseconds] = [:]

    init(_ times: LeaseTimes) { self.times = times }

    /// Whether this process is active, and has no kind left to offer.
    func areRecorded(for membership: MembershipEntry?) -> Bool {
        guard let membership, membership.phase == .active else { return false }
        return kinds.allSatisfy { recorded[$0] == membership.epoch }
    }

    mutating func add(_ kind: ClusterName, _ fields: KindFields) {
        kinds = (kinds + [kind]).sorted()
        self.fields[kind] = fields
    }

    mutating func follow(_ owned: OwnedShards, at now: Nanoseconds, _ effects: inout [OwnerEffect]) {
        guard let membership = owned.membership, membership.phase == .active, owned.view.hasAgreedTime else { return }
        let known = owned.content.shards.kinds
        for kind in kinds where recorded[kind] != membership.epoch && now >= offersAt[kind] ?? 0 {
            if known[kind] != nil || known.count < DurableLimit.kinds {
                offersAt[kind] = now + times.proposalRetry
                effects.append(.offer(kind, memberEpoch: membership.epoch, fields[kind]))
            } else {
                offersAt[kind] = now + times.upgradeRetry
                let text = "\(kind) does not run: a cluster has at most \(DurableLimit.kinds) durable kinds"
                effects.append(.log(.error, text))
            }
        }
    }

    /// Takes the result of a `host` command with fields.
    mutating func offered(
        _ kind: ClusterName,
        memberEpoch: UInt64,
        _ result: Result<ClusterAnswer, RaftError>,
        _ map: ShardMap,
        at now: Nanoseconds,
        _ effects: inout [OwnerEffect]
    ) {
        if case .success(.done) = result { recorded[kind] = memberEpoch }
        guard case .failure(.notAdmitted(let gap)) = result else { return }
        // A member runs release 0.2.0, or has not told its version.
        if map.kinds[kind]?.hosts.contains(memberEpoch) == true {
            offersAt[kind] = now + times.operationTimeout
        } else {
            effects.append(.offer(kind, memberEpoch: memberEpoch, nil))
        }
        if upgradeWarnings.allows(at: now, every: times.upgradeReminder, grace: times.longWait) {
            effects.append(.log(.warning, "durable actors keep the format and the guarantees of release 0.2.0: \(gap)"))
        }
    }
}
