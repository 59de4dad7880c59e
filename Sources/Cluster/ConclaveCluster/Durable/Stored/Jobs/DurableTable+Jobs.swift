// Where jobs meet durable actors: outcomes enter inboxes, and the jobs of release 0.3.0 become records.
extension DurableTable {
    /// When a server should propose `upkeep` for the jobs. 0 means at once.
    func reviewsJobsAt(_ ownership: Ownership) -> Microseconds? {
        map.hasJobRecords && oldJobShards.isEmpty && jobs.deletions.isEmpty ? jobs.reviewsAt(ownership) : 0
    }

    /// Converts old jobs, continues deletions, and ends lost claims.
    mutating func reviewJobs(at now: Microseconds, _ ownership: Ownership) {
        var count = 0
        while count < JobLimit.perCommand, let shard = oldJobShards.popLast() {
            let keys = shards[shard].map { Set($0.states.keys).union($0.inboxes.keys) } ?? []
            for key in keys.sorted() { convert(ActorKey(kind: shard.kind, key: key), at: now) }
            removeIfEmpty(shard)
            count += keys.count
        }
        jobs.continueDeletions()
        jobs.review(at: now, ownership)
    }

    /// Returns false if there is no such job.
    @discardableResult
    mutating func intervene(_ intervention: JobIntervention, inJob id: ActorKey, at now: Microseconds) -> Bool {
        convert(id, at: now)
        return jobs.change(id) { if intervention == .cancel { $0.cancel() } else { $0.resume() } }
    }

    /// Takes a message in the old form from a server that has not seen the upgrade yet.
    mutating func sendToOldJob(_ id: ActorKey, _ message: [UInt8], at now: Microseconds) {
        if OldJob.isCancellation(message) { return _ = intervene(.cancel, inJob: id, at: now) }
        var inbox = Inbox()
        inbox.add(InboxItem(id: 0, message: message))
        guard jobs[id] == nil, let record = OldJob.record(id, nil, inbox, number: jobs.next(), at: now) else { return }
        // The commit may still delete the starter.
        jobs.add(record)
    }

    /// Moves outcomes into the inboxes of their starters. What finds no room follows when the starter has made some.
    mutating func deliverOutcomes(at now: Microseconds) {
        for starter in exchange(&jobs.startersWithOutcomes, with: []) {
            while room(of: starter).free > 0, let (job, message) = jobs.takeOutcome(for: starter) {
                send(message, to: starter, fromJob: job.id.kind, trace: job.trace, at: now)
            }
        }
    }

    /// From now on no server owns the shards of jobs, so each late commit of an old job is refused.
    mutating func upgradeJobs() {
        map.isUpgraded = true
        map.hasJobRecords = true
        for kind in map.kinds.keys where kind.isKindOfJob {
            map.kinds[kind] = nil
            jobs.kinds[kind] = JobsOfKind()
        }
        // A replica that has restored a snapshot has no empty shards.
        let old = shards.filter { $0.key.kind.isKindOfJob && !($0.value.states.isEmpty && $0.value.inboxes.isEmpty) }
        oldJobShards = old.keys.sorted(by: >)
        for shard in shards.keys where shard.kind.isKindOfJob { removeIfEmpty(shard) }
    }

    private mutating func convert(_ id: ActorKey, at now: Microseconds) {
        let state = state(of: id)
        let inbox = inbox(of: id)
        guard state != nil || inbox != nil else { return }
        if jobs[id] == nil, var record = OldJob.record(id, state, inbox, number: jobs.next(), at: now) {
            record.isDetached = self.state(of: record.job.starter) == nil
            jobs.add(record)
        } else if state != nil {
            // No release has written this state as a job. It stays as it is.
            return
        }
        setState(nil, of: id)
        changeInbox(of: id) { $0 = Inbox() }
    }
}
