import Conclave
import ConclaveClusterState

/// What the replica says to one runner.
struct JobUpdate: Sendable {
    let version: StoredVersion
    /// The slots that the active runners of the kind offer together. Hung attempts take theirs away.
    let slotsOfCluster: Int
    /// The runner's latest batch, if the table knows one.
    let runner: JobsOfKind.Runner?
    /// See `JobTable.claimsAt`.
    let claimsAt: Microseconds?
    /// The record is nil unless the runner holds the job's claim.
    var claims: [(key: ClusterName, record: JobRecord?)]
    /// The keys among `claims` whose jobs the table no longer has.
    let removed: [ClusterName]
    /// Whether the runner holds no other claims.
    let isComplete: Bool

    /// - Parameter keys: of the claims that have changed, or nil for all.
    init(
        _ kind: ClusterName,
        _ process: ServerProcess,
        keys: [ClusterName]?,
        _ table: DurableTable,
        _ ownership: Ownership
    ) {
        version = table.map.version
        let runners = table.jobs.kinds[kind]?.runners
        slotsOfCluster =
            runners?.reduce(0) { ownership.membership(of: $1.key)?.phase == .active ? $0 + ($1.value.slots ?? 0) : $0 }
            ?? 0
        runner = runners?[process]
        claimsAt = table.jobs.claimsAt(kind, for: process, ownership)
        isComplete = keys == nil
        removed = keys?.filter { table.jobs[ActorKey(kind: kind, key: $0)] == nil } ?? []
        claims = (keys ?? table.jobs.kinds[kind]?.claims[process]?.keys.sorted() ?? []).map { key in
            let record = table.jobs[ActorKey(kind: kind, key: key)]
            return (key, record?.claim?.holder == process ? record : nil)
        }
    }
}

/// Tells this server's runners what each batch of the log has changed. So an idle runner needs no command.
final class JobFeed: Sendable {
    private typealias Subscriber = (process: ServerProcess, send: @Sendable (JobUpdate) -> Void)

    private let subscribers = Guarded<[ClusterName: Subscriber]>([:])

    var kinds: [ClusterName] { subscribers.withLock { Array($0.keys) } }

    func subscribe(to kind: ClusterName, as process: ServerProcess, _ send: @escaping @Sendable (JobUpdate) -> Void) {
        subscribers.withLock { $0[kind] = (process, send) }
    }

    func unsubscribe(from kind: ClusterName) { subscribers.withLock { $0[kind] = nil } }

    func publish(_ changes: JobTable.Changes, in table: DurableTable, _ ownership: Ownership) {
        let subscribers = subscribers.withLock { $0 }
        for kind in changes.kinds.sorted() {
            guard let (process, send) = subscribers[kind] else { continue }
            let keys = changes.claims.compactMap { $0.holder == process && $0.job.kind == kind ? $0.job.key : nil }
            send(JobUpdate(kind, process, keys: keys, table, ownership))
        }
    }

    /// Call this after a snapshot, which hides changes.
    func publishAll(in table: DurableTable, _ ownership: Ownership) {
        for (kind, subscriber) in subscribers.withLock({ $0 }).sorted(by: { $0.key < $1.key }) {
            subscriber.send(JobUpdate(kind, subscriber.process, keys: nil, table, ownership))
        }
    }
}
