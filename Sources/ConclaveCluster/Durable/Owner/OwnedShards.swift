import Conclave
import ConclaveRaft
import RaftCore

/// The shards that this process owns according to its replica, and when their actors have mail.
struct OwnedShards {
    struct Shard {
        let epoch: UInt64
        let since: Microseconds
    }

    private let parts: ClusterParts
    private(set) var content = ClusterBoard.Content()
    private(set) var shards: [ShardID: Shard] = [:]
    private(set) var members = Attendance()
    var agenda = Agenda()
    /// The kinds that this server hosts, sorted.
    private var kinds: [ClusterName] = []
    /// When each kind may be offered again.
    private var offersAt: [ClusterName: UInt64] = [:]

    init(_ parts: ClusterParts) { self.parts = parts }

    /// A replayed log also has tenures of earlier starts, which name another process.
    var tenure: Tenure? { content.ownership.tenures.first { $0.server == parts.id && $0.process == parts.process } }

    mutating func add(_ kind: ClusterName) { kinds = (kinds + [kind]).sorted() }

    /// Reads the replica's placement, offers the kinds that it lacks, and asks for the inboxes of new shards.
    /// Returns whether shards may have moved.
    mutating func follow(_ owner: ActorRef<DurableOwner.Message>) -> Bool {
        let old = exchange(&content, with: parts.board.content)
        members.all = parts.server.status.current.configuration.members
        members.isAnyAbsent = members.all.contains {
            content.ownership.tenure(of: $0)?.phase ?? .suspended == .suspended
        }
        for kind in kinds { offer(kind) }
        // A snapshot brings inbox items that no wake has announced.
        let isRestored = old.restores != content.restores
        guard isRestored || old.shards != content.shards else { return false }
        let (before, own, now) = (exchange(&shards, with: [:]), tenure?.epoch, parts.board.timeOfDay)
        for kind in kinds {
            for (index, shard) in (content.shards.kinds[kind]?.shards ?? []).enumerated() where shard.owner == own {
                let id = ShardID(kind: kind, index: index)
                let kept = before[id].flatMap { $0.epoch == shard.epoch ? $0 : nil }
                shards[id] = kept ?? Shard(epoch: shard.epoch, since: now)
            }
        }
        let gained = shards.filter { isRestored || before[$0.key]?.epoch != $0.value.epoch }.keys.sorted()
        guard !gained.isEmpty else { return true }
        parts.readReplica(
            DurableQuery { table in
                // The agenda puts them in order.
                let wakes = gained.flatMap { id in
                    (table.shards[id]?.inboxes ?? [:]).compactMap { key, inbox in
                        inbox.nextDue.map { (ActorKey(kind: id.kind, key: key), $0) }
                    }
                }
                owner.send(.wakes(wakes))
            }
        )
        return true
    }

    private mutating func offer(_ kind: ClusterName) {
        guard let tenure, tenure.phase == .active, content.shards.kinds[kind]?.hosts.contains(tenure.epoch) != true,
            parts.now >= offersAt[kind] ?? 0
        else { return }
        guard content.shards.kinds[kind] != nil || content.shards.kinds.count < DurableLimit.kinds else {
            offersAt[kind] = parts.now + 30 * parts.times.lease
            return parts.log(.error, "\(kind) does not run: a cluster has at most \(DurableLimit.kinds) durable kinds")
        }
        offersAt[kind] = parts.now + 3 * parts.times.tick
        parts.server.propose(DurableCommand.host(kind, tenure: tenure.epoch).encoded, EntryCompletion { _ in })
    }
}
