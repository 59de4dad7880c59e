/// A job's stored state after a commit. Nil once the job has its outcome.
struct JobChange: Sendable {
    let job: ActorKey
    let state: StoredState?

    /// Whether an attempt should begin or continue.
    var isWanted: Bool { state.map(JobStatus.init)?.isCancelled == false }
}

/// The shards of one kind of job that a process owns, and the memberships that may hold claims. A pure value.
struct JobPlacement {
    private(set) var ownership = Ownership()
    private(set) var ownShards: [ShardID] = []
    /// By the shard's index.
    private var isOwned = Array(repeating: false, count: ShardID.count)
    private var restores = 0
    /// Of the memberships, and then of the shards.
    private var epochs: [UInt64] = []

    func owns(_ job: ActorKey) -> Bool { isOwned[job.shard.index] }

    /// Returns whether a job may need a claim although its state has not changed.
    mutating func follow(_ content: ReplicaView.Content, kind: ClusterName, process: ServerProcess) -> Bool {
        let old = self
        ownership = content.ownership
        restores = content.restores
        let own = ownership.memberships.first { $0.holder == process }?.epoch
        let shards = content.shards.kinds[kind]?.shards
        isOwned = isOwned.indices.map { own != nil && shards?[$0].owner == own }
        ownShards = isOwned.indices.filter { isOwned[$0] }.map { ShardID(kind: kind, index: $0) }
        // A shard that has moved away and back has a new epoch.
        epochs = ownership.memberships.map(\.epoch) + (shards?.map(\.epoch) ?? [])
        return restores != old.restores || epochs != old.epochs
    }
}
