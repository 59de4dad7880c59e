import ConclaveClusterState

/// The shards that this process owns according to its replica, and when their actors have mail. A pure value.
struct OwnedShards {
    struct Shard {
        let epoch: UInt64
        /// In nanoseconds of this process's clock.
        let since: Nanoseconds
    }

    private(set) var view = OwnerView()
    private(set) var membership: MembershipEntry?
    private(set) var shards: [ShardID: Shard] = [:]
    var dueQueue = DueQueue()

    var content: ReplicaView.Content { view.content }
    var members: MemberStatus { view.members }

    /// Takes the replica's placement, and asks for the inboxes of new shards. Returns whether shards may have moved.
    mutating func follow(
        _ new: OwnerView,
        as process: ServerProcess,
        kinds: [ClusterName],
        at now: Nanoseconds,
        _ effects: inout [OwnerEffect]
    ) -> Bool {
        let old = exchange(&view, with: new).content
        // A replayed log also has memberships of earlier starts, which name another process.
        membership = content.ownership.memberships.first { $0.holder == process }
        // A snapshot brings inbox items that no wake has announced.
        let isRestored = old.restores != content.restores
        guard isRestored || old.shards != content.shards else { return false }
        let before = exchange(&shards, with: [:])
        let own = membership?.epoch
        for kind in kinds {
            for (index, shard) in (content.shards.kinds[kind]?.shards ?? []).enumerated() where shard.owner == own {
                let id = ShardID(kind: kind, index: index)
                let kept = before[id].flatMap { $0.epoch == shard.epoch ? $0 : nil }
                shards[id] = kept ?? Shard(epoch: shard.epoch, since: now)
            }
        }
        for id in before.keys where shards[id] == nil { dueQueue.removeAll(in: id) }
        let gained = shards.filter { isRestored || before[$0.key]?.epoch != $0.value.epoch }.keys.sorted()
        if !gained.isEmpty { effects.append(.readInboxes(gained)) }
        return true
    }
}

extension DurableTable {
    /// When each inbox of the shard is due, in no order.
    func dueTimes(in shard: ShardID) -> [Wake] {
        (shards[shard]?.inboxes ?? [:]).compactMap { key, inbox in inbox.nextDue.map { (ActorKey(key, in: shard), $0) }
        }
    }
}
