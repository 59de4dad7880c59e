// Counts the memory that only a copy of the table keeps. See `CopyCounting`.
extension DurableTable {
    struct Sharing: Sendable {
        fileprivate var states = SharedValues()
        var inboxes = SharedValues()
        var requests = SharedValues()

        var isShared: Bool { states.isShared }
    }

    package var replacedBytes: Int {
        let contentBytes = sharing.states.replacedBytes + sharing.inboxes.replacedBytes + sharing.requests.replacedBytes
        return contentBytes + jobs.sharing.replacedBytes
    }

    /// Pass true for each new copy, and false when none is left.
    package mutating func setShared(_ isShared: Bool) {
        sharing.states.setShared(isShared)
        sharing.inboxes.setShared(isShared)
        sharing.requests.setShared(isShared)
        jobs.sharing.setShared(isShared)
    }

    /// The shared bytes that a batch would copy. For example, one more request id copies all those of its actor.
    package func copiedBytes(by batch: CommitBatch) throws(UnreadableClusterData) -> Int {
        var inboxes = Set<ActorKey>()
        var requests = Set<ActorKey>()
        var started = Set<ActorKey>()
        try batch.forEachCommit { commit in
            for step in commit.steps {
                if step.changesOwnInbox { inboxes.insert(commit.actor) }
                if let receiver = step.receiver { inboxes.insert(receiver) }
                if case .remember = step { requests.insert(commit.actor) }
                if case .startJob(let job) = step { started.insert(job.id) }
            }
        }
        return sharing.inboxes.sharedBytes(of: inboxes, inboxBytes(of:), shardBytes: inboxBytes(in:))
            + sharing.requests.sharedBytes(of: requests, requestBytes(of:), shardBytes: requestBytes(in:))
            + jobs.sharing.sharedBytes(of: started, { _ in 0 }, shardBytes: jobs.tableBytes)
    }

    /// `sizeBytes` includes the copy's slot for each state, until the state is deleted.
    mutating func release(_ old: StoredState?, of actor: ActorKey, isDeleted: Bool) {
        let slotBytes = isDeleted && old != nil ? MemoryCost.slot(StoredState.self, for: actor.key) : 0
        sharing.states.release(actor, bytes: MemoryCost.array(old?.bytes.count ?? 0) + slotBytes, shardBytes: 0)
    }

    /// Call this before the requests of an actor change.
    mutating func releaseRequests(of actor: ActorKey) {
        guard sharing.requests.release(actor, bytes: requestBytes(of: actor), shardBytes: requestBytes(in: actor.shard))
        else { return }
        sharing.requests.elementBytes[actor] = requests(of: actor)?.answerBytes
    }

    mutating func releaseInbox(of actor: ActorKey) {
        guard sharing.inboxes.release(actor, bytes: inboxBytes(of: actor), shardBytes: inboxBytes(in: actor.shard))
        else { return }
        sharing.inboxes.elementBytes[actor] = inbox(of: actor)?.messageBytes
    }

    private func inboxBytes(of actor: ActorKey) -> Int { inbox(of: actor)?.arrayBytes ?? 0 }

    private func inboxBytes(in shard: ShardID) -> Int { MemoryCost.table(shards[shard]?.inboxes) }

    private func requestBytes(of actor: ActorKey) -> Int { requests(of: actor)?.arrayBytes ?? 0 }

    private func requestBytes(in shard: ShardID) -> Int { MemoryCost.table(shards[shard]?.requests) }
}

extension JobTable {
    mutating func releaseRecord(_ id: ActorKey) {
        let bytes = self[id].map { $0.sizeBytes - MemoryCost.slot(JobRecord.self, for: id.key) } ?? 0
        sharing.release(id, bytes: bytes, shardBytes: tableBytes(of: id.shard))
    }

    fileprivate func tableBytes(of shard: ShardID) -> Int { MemoryCost.table(records[shard]) }
}
