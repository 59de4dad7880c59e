// The jobs of table version 1 become records.
extension DurableTable {
    /// Raises the table to `StoredVersion.v2`.
    mutating func upgrade() {
        time.undatedThrough = counter
        raise(to: .v2)
        upgradeJobs()
        beginRequestLifetime()
    }

    /// Converts the jobs of the next shards.
    mutating func convertOldJobs(at now: Microseconds) {
        var count = 0
        while count < JobLimit.perCommand, let shard = oldJobShards.popLast() {
            let keys = shards[shard].map { Set($0.states.keys).union($0.inboxes.keys) } ?? []
            for key in keys.sorted() { convertOldJob(ActorKey(kind: shard.kind, key: key), at: now) }
            removeIfEmpty(shard)
            count += keys.count
        }
    }

    /// Takes a message in the old form, which a log may have shortly after the upgrade.
    mutating func sendToOldJob(_ id: ActorKey, _ message: [UInt8], at now: Microseconds) {
        if OldJob.isCancellation(message) { return _ = intervene(.cancel, inJob: id, at: now) }
        var inbox = Inbox()
        inbox.add(InboxItem(id: 0, message: message))
        guard jobs[id] == nil, let record = OldJob.record(id, nil, inbox, number: jobs.next(), at: now) else { return }
        // The commit may still delete the starter.
        jobs.add(record)
    }

    /// From now on no server owns the shards of jobs, so each late commit of an old job is refused.
    private mutating func upgradeJobs() {
        for kind in map.kinds.keys where kind.isKindOfJob {
            map.kinds[kind] = nil
            jobs.kinds[kind] = JobsOfKind()
        }
        // A replica that has restored a snapshot has no empty shards.
        let old = shards.filter { $0.key.kind.isKindOfJob && !($0.value.states.isEmpty && $0.value.inboxes.isEmpty) }
        oldJobShards = old.keys.sorted(by: >)
        for shard in shards.keys where shard.kind.isKindOfJob { removeIfEmpty(shard) }
    }

    mutating func convertOldJob(_ id: ActorKey, at now: Microseconds) {
        let state = state(of: id)
        let inbox = inbox(of: id)
        guard state != nil || inbox != nil else { return }
        if jobs[id] == nil, var record = OldJob.record(id, state, inbox, number: jobs.next(), at: now) {
            if self.state(of: record.job.starter) == nil { record.bond = .kept }
            jobs.add(record)
        } else if state != nil {
            // No release has written this state as a job. It stays as it is.
            return
        }
        setState(nil, of: id)
        changeInbox(of: id) { $0 = Inbox() }
    }
}
