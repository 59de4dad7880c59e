import Conclave
import ConclaveClusterState
import ConclaveRaft

/// The latest state of this server's replica, for any thread to read. During a replay of the log it is out of date.
package final class ReplicaView: Sendable {
    struct Content {
        var ownership = Ownership()
        var shards = ShardMap()
        /// See `DurableTable.reviewsJobsAt`.
        var reviewsJobsAt: Microseconds? = 0
        /// See `DurableTable.upkeepAt`.
        var upkeepAt: Microseconds?
        /// See `DurableTable.freesMemoryAt`.
        var freesMemoryAt: Microseconds?
        /// See `DurableTable.answerBytes`.
        var answerBytes = 0
        var stuck = StuckInboxes.Report()
        /// How many snapshots the replica has restored.
        var restores = 0
        /// Grows whenever the replica applies entries or restores a snapshot.
        var revision = 0
        var nameCount = 0
        /// Any `listedNameLimit` of the names, for people. No decision depends on them.
        var someNames: [(key: ClusterName, value: NameBinding)] = []
    }

    private struct Sleeper {
        let actor: ActorHandle
        /// The log time at which it has work.
        let due: Microseconds
        let wake: @Sendable () -> Void
    }

    static let listedNameLimit = 100

    /// Published when memberships, singletons, shards or Raft's members may have changed.
    let changes = Topic<Void>()
    /// Published after `changes`, for the inboxes that a batch has changed.
    let wakes = Topic<[DurableTable.Wake]>()
    let discardedOutcomes = Topic<[DiscardedOutcome]>()
    /// Published when a batch may have given any server work: a shard, a job or an inbox item.
    let work = Topic<Void>()
    let jobs = JobFeed()
    let watches = StateWatches()
    let reads = ReplicaReads()
    let changeWaits = ChangeWaits()
    let sizes = SizeGauges()
    let clock: AgreedClock
    let steadyClock: SteadyClock
    let hostWaits = HostWaits()
    private let latest = Guarded(Content())
    private let sleepers = Guarded<[Sleeper]>([])

    init(clock: AgreedClock) {
        self.clock = clock
        steadyClock = SteadyClock(clock)
    }

    /// See `LogTime`. It rests on this server's own clock until the server has compared that with a majority.
    var logTime: Microseconds { steadyClock.now.logTime }

    /// Like `logTime`, but nil until then.
    var agreedTime: Microseconds? { clock.hasMajority ? logTime : nil }

    var content: Content { latest.withLock { $0 } }

    /// These copy less than `content`.
    var answerBytes: Int { latest.withLock { $0.answerBytes } }
    var version: StoredVersion { latest.withLock { $0.shards.version } }
    var ownership: Ownership { latest.withLock { $0.ownership } }
    var revision: Int { latest.withLock { $0.revision } }

    /// Calls `wake` once, at the next revision or in `wakeSleepers`. Read the revision afterwards, to find a change
    /// that came before.
    func addSleeper(_ actor: ActorHandle, until due: Microseconds?, wake: @escaping @Sendable () -> Void) {
        sleepers.withLock { $0.append(Sleeper(actor: actor, due: due ?? .max, wake: wake)) }
    }

    /// - Parameter time: a log time; `.max` wakes all.
    func wakeSleepers(dueBy time: Microseconds) {
        let woken = sleepers.withLock { sleepers in
            let woken = sleepers.filter { $0.due <= time }
            if !woken.isEmpty { sleepers.removeAll { $0.due <= time } }
            return woken
        }
        for sleeper in woken { sleeper.wake() }
    }

    func removeSleeper(_ actor: ActorHandle) { sleepers.withLock { $0.removeAll { $0.actor == actor } } }

    /// Never keeps all names: the next command would have to copy them.
    func publish(
        _ state: ClusterState,
        _ durable: DurableTable,
        isOnlyNames: Bool,
        hasReleases: Bool = true,
        isRestored: Bool = false
    ) {
        let wanted = min(state.names.count, Self.listedNameLimit)
        let isListCurrent = isOnlyNames && !hasReleases && latest.withLock { $0.someNames.count == wanted }
        let someNames = isListCurrent ? nil : Array(state.names.prefix(wanted))
        let mayReviewEarlier = !isOnlyNames || !durable.jobs.deletions.isEmpty
        let reviewsJobsAt = mayReviewEarlier ? durable.reviewsJobsAt(state.ownership) : nil
        let stuck = durable.stuck.report(durable.map)
        sizes.setStuckBytes(stuck.bytes)
        latest.withLock {
            $0.revision += 1
            $0.stuck = stuck
            $0.ownership = state.ownership
            $0.shards = durable.map
            if mayReviewEarlier { $0.reviewsJobsAt = reviewsJobsAt }
            $0.upkeepAt = durable.upkeepAt
            $0.freesMemoryAt = durable.freesMemoryAt
            $0.answerBytes = durable.answerBytes
            $0.nameCount = state.names.count
            if let someNames { $0.someNames = someNames }
            if isRestored { $0.restores += 1 }
        }
        if !isOnlyNames { changes.publish(()) }
        if !isOnlyNames { hostWaits.publish(durable, state.ownership) }
        for sleeper in sleepers.withLock({ exchange(&$0, with: []) }) { sleeper.wake() }
    }
}
