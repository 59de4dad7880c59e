// Where jobs meet durable actors: outcomes enter inboxes.
extension DurableTable {
    /// Does nothing if the table has this version.
    mutating func raise(to version: StoredVersion) {
        map.version.raise(to: version)
        jobs.follow(map.version)
    }

    /// The servers that run this kind of job, ascending. Empty for the kind of a durable actor.
    package func runners(of kind: ClusterName, _ ownership: Ownership) -> [ServerProcess] {
        jobs.kinds[kind]?.activeRunners(ownership).sorted() ?? []
    }

    /// When a server should propose `upkeep` for the jobs. 0 means at once.
    package func reviewsJobsAt(_ ownership: Ownership) -> Microseconds? {
        map.version.storesJobsAsRecords && oldJobShards.isEmpty && jobs.deletions.isEmpty
            ? jobs.reviewsAt(ownership) : 0
    }

    /// Converts old jobs, continues deletions, and ends lost claims.
    mutating func reviewJobs(at now: Microseconds, _ ownership: Ownership) {
        convertOldJobs(at: now)
        jobs.continueDeletions()
        jobs.review(at: now, ownership)
    }

    /// Returns false if there is no such job.
    @discardableResult
    mutating func intervene(_ intervention: JobIntervention, inJob id: ActorKey, at now: Microseconds) -> Bool {
        convertOldJob(id, at: now)
        return jobs.change(id) { if intervention == .cancel { $0.cancel() } else { $0.resume() } }
    }

    /// Moves outcomes into the inboxes of their starters. What finds no space follows when the starter has made some.
    mutating func deliverOutcomes(at now: Microseconds, _ output: inout Output) {
        for starter in exchange(&jobs.startersWithOutcomes, with: []) {
            while capacity(of: starter).free > 0, let (job, message) = jobs.takeOutcome(for: starter) {
                send(message, to: starter, fromJob: job.id.kind, trace: job.trace, at: now, &output)
            }
        }
    }
}
