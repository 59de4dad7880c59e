package import RaftCore

/// The fields of a durable actor's state in one build. See `OpenedState`.
@usableFromInline
package struct KindFields: Equatable, Sendable {
    package let version: UInt64
    var digests: Set<UInt64>

    package init(version: UInt64, digests: Set<UInt64>) {
        self.version = version
        self.digests = digests
    }
}

/// Which server owns which durable actors. A pure value, small and cheap to copy.
///
/// A shard belongs to the active host with the highest score for it (rendezvous hashing). So a change moves only the
/// shards that it must, and a server that rejoins gets its own shards back.
///
/// A move is one step: the shard gets a new epoch, and commits with the old one are refused. `ShardRoute` keeps the
/// messages in order.
@usableFromInline
package struct ShardMap: Equatable, Sendable {
    @usableFromInline
    package struct Shard: Equatable, Sendable {
        /// The epoch of the owner's membership; 0 if no active server hosts the kind.
        package var owner: UInt64 = 0
        /// Changes with the owner.
        package var epoch: UInt64 = 0
        /// The table's counter when an owner last failed. An inbox item from before may have been the cause.
        package var suspectThrough: UInt64 = 0
        /// The owner that last failed, until it hosts the kind again.
        package var failedServer: NodeID?
        /// The process of the owner that last failed. Nil if it failed before the upgrade.
        package var failedOwner: ServerProcess?
    }

    @usableFromInline
    package struct Kind: Equatable, Sendable {
        /// The epochs of the memberships that host this kind, ascending.
        package var hosts: [UInt64] = []
        package var shards = Array(repeating: Shard(), count: ShardID.count)
        /// For each `DurableBehavior.version`, the fields that any build of it has had.
        package var fields: [UInt64: Set<UInt64>] = [:]

        /// Beyond the limits, it forgets the lowest version, and records no further fields.
        mutating func record(_ new: KindFields) {
            let all = fields[new.version, default: []].union(new.digests)
            if all.count <= DurableLimit.fields { fields[new.version] = all }
            if fields.count > DurableLimit.versions, let lowest = fields.keys.min() { fields[lowest] = nil }
        }
    }

    package var kinds: [ClusterName: Kind] = [:]
    package var version = StoredVersion.v0

    package init() {}

    package subscript(id: ShardID) -> Shard { kinds[id.kind]?.shards[id.index] ?? Shard() }

    /// Moves the shards after a change of the hosts or their memberships. New epochs come from `counter`.
    mutating func follow(_ ownership: Ownership, counter: inout UInt64) {
        for (name, var kind) in kinds.sorted(by: { $0.key < $1.key }) {
            let memberships = kind.hosts.compactMap { ownership.membership(epoch: $0) }
            let active = memberships.filter { $0.phase == .active }
            kind.hosts = memberships.map(\.epoch)
            for index in kind.shards.indices {
                var shard = kind.shards[index]
                if let owner = ownership.membership(epoch: shard.owner), owner.phase == .suspended {
                    shard.suspectThrough = counter
                    shard.failedServer = owner.server
                    if version.namesFailedOwners { shard.failedOwner = owner.holder }
                } else if let failed = shard.failedServer, active.contains(where: { $0.server == failed }) {
                    shard.failedServer = nil
                }
                let best = active.max { Self.score($0.server, index) < Self.score($1.server, index) }?.epoch ?? 0
                if best != shard.owner {
                    counter += 1
                    shard.owner = best
                    shard.epoch = counter
                }
                kind.shards[index] = shard
            }
            kinds[name] = kind
        }
    }

    private static func score(_ server: NodeID, _ index: Int) -> UInt64 {
        (server.rawValue.mixed &+ UInt64(index)).mixed
    }
}
