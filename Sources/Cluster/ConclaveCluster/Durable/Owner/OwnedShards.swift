import Conclave
import ConclaveFaultSites
import ConclaveRaft
import RaftCore

/// The shards that this process owns according to its replica, and when their actors have mail.
struct OwnedShards {
    struct Shard {
        let epoch: UInt64
        /// In nanoseconds of this process's clock.
        let since: Nanoseconds
    }

    private let parts: ClusterParts
    private(set) var content = ReplicaView.Content()
    private(set) var shards: [ShardID: Shard] = [:]
    private(set) var members = MemberStatus()
    var dueQueue = DueQueue()
    /// The kinds that this server hosts, sorted.
    private var kinds: [ClusterName] = []
    private var fields: [ClusterName: KindFields] = [:]
    /// The membership whose `host` command with fields was applied, by kind.
    private var recorded: [ClusterName: UInt64] = [:]
    private var upgradeWarnings = WarningLimit()
    /// When each kind may be offered again.
    private var offersAt: [ClusterName: Nanoseconds] = [:]

    init(_ parts: ClusterParts) { self.parts = parts }

    /// A replayed log also has memberships of earlier starts, which name another process.
    var membership: MembershipEntry? {
        content.ownership.memberships.first { $0.server == parts.id && $0.process == parts.process }
    }

    /// Whether this process is active, and has no kind left to offer.
    var hostsAllKinds: Bool {
        guard let membership, membership.phase == .active else { return false }
        return kinds.allSatisfy { recorded[$0] == membership.epoch }
    }

    /// The times by which inbox items are due. This server hosts nothing until it has compared its clock.
    var now: (logTime: Microseconds, timeOfDay: Microseconds) {
        guard PlantedBug.ownClock.fires else { return parts.replicaView.steadyClock.now }
        let own = Microseconds(clamping: parts.replicaView.clock.timeOfDay())
        return (own, own)
    }

    mutating func add(_ kind: ClusterName, _ fields: KindFields) {
        kinds = (kinds + [kind]).sorted()
        self.fields[kind] = fields
    }

    /// Reads the replica's placement, offers the kinds that it lacks, and asks for the inboxes of new shards.
    /// Returns whether shards may have moved.
    mutating func follow(_ owner: ActorRef<DurableOwner.Message>) -> Bool {
        let old = exchange(&content, with: parts.replicaView.content)
        members = parts.memberStatus(content.ownership)
        for kind in kinds { offer(kind, owner) }
        // A snapshot brings inbox items that no wake has announced.
        let isRestored = old.restores != content.restores
        guard isRestored || old.shards != content.shards else { return false }
        let before = exchange(&shards, with: [:])
        let own = membership?.epoch
        let now = parts.now
        for kind in kinds {
            for (index, shard) in (content.shards.kinds[kind]?.shards ?? []).enumerated() where shard.owner == own {
                let id = ShardID(kind: kind, index: index)
                let kept = before[id].flatMap { $0.epoch == shard.epoch ? $0 : nil }
                shards[id] = kept ?? Shard(epoch: shard.epoch, since: now)
            }
        }
        for id in before.keys where shards[id] == nil { dueQueue.removeAll(in: id) }
        let gained = shards.filter { isRestored || before[$0.key]?.epoch != $0.value.epoch }.keys.sorted()
        guard !gained.isEmpty else { return true }
        parts.readReplica(
            DurableQuery { table in
                // One message for each shard, so that no array holds all inboxes. The due queue puts them in order.
                for id in gained {
                    let wakes = (table.shards[id]?.inboxes ?? [:]).compactMap { key, inbox in
                        inbox.nextDue.map { (ActorKey(key, in: id), $0) }
                    }
                    if !wakes.isEmpty { owner.send(.wakes(wakes)) }
                }
            }
        )
        return true
    }

    /// Takes the result of a `host` command with fields.
    mutating func offered(_ kind: ClusterName, memberEpoch: UInt64, _ result: Result<ClusterAnswer, RaftError>) {
        if case .success(.done) = result { recorded[kind] = memberEpoch }
        guard case .failure(.notAdmitted(let gap)) = result else { return }
        // A member runs release 0.2.0, or has not told its version.
        if isHost(of: kind, memberEpoch) {
            offersAt[kind] = parts.now + parts.times.patience
        } else {
            parts.server.propose(
                DurableCommand.host(kind, memberEpoch: memberEpoch, nil).encoded,
                EntryCompletion { _ in }
            )
        }
        if upgradeWarnings.allows(at: parts.now, every: parts.times.upgradeReminder, grace: parts.times.longWait) {
            parts.log(.warning, "durable actors keep the format and the guarantees of release 0.2.0: \(gap)")
        }
    }

    private func isHost(of kind: ClusterName, _ memberEpoch: UInt64) -> Bool {
        content.shards.kinds[kind]?.hosts.contains(memberEpoch) == true
    }

    private mutating func offer(_ kind: ClusterName, _ owner: ActorRef<DurableOwner.Message>) {
        guard let membership, membership.phase == .active, recorded[kind] != membership.epoch,
            parts.now >= offersAt[kind] ?? 0,
            parts.replicaView.agreedTime != nil
        else { return }
        guard content.shards.kinds[kind] != nil || content.shards.kinds.count < DurableLimit.kinds else {
            offersAt[kind] = parts.now + parts.times.upgradeRetry
            return parts.log(.error, "\(kind) does not run: a cluster has at most \(DurableLimit.kinds) durable kinds")
        }
        offersAt[kind] = parts.now + parts.times.proposalRetry
        parts.server.propose(
            DurableCommand.host(kind, memberEpoch: membership.epoch, fields[kind]).encoded,
            CommandCompletion<ClusterMachine> { owner.send(.offered(kind, memberEpoch: membership.epoch, $0)) }
        )
    }
}
