/// Jobs that wait. Their starters take turns, and each starter's oldest job comes first. A pure value.
struct FairQueue: Sendable {
    /// A starter's place in the rotation.
    private struct Place: Comparable {
        let rank: UInt64
        /// Its oldest job.
        let job: StartedJob

        static func < (a: Self, b: Self) -> Bool { a.rank < b.rank }
    }

    private var jobs = SortedSet<StartedJob>()
    private var rotation = SortedSet<Place>()
    /// By the number of each starter's oldest job.
    private var ranks: [UInt64: UInt64] = [:]

    var count: Int { jobs.count }

    /// The next job, and the rank of its starter. The lowest rank comes first.
    var first: (rank: UInt64, job: StartedJob)? { rotation.first.map { ($0.rank, $0.job) } }

    func rank(of starter: ActorKey) -> UInt64? { jobs.oldest(of: starter).flatMap { ranks[$0.number] } }

    /// - Parameter rank: for a starter that has no other job here. Ranks must be distinct.
    mutating func add(_ job: StartedJob, rank: UInt64) {
        let oldest = jobs.oldest(of: job.starter)
        jobs.insert(job)
        guard let oldest else { return enter(job, rank: rank) }
        if job < oldest, let rank = leave(oldest) { enter(job, rank: rank) }
    }

    /// - Parameter rank: the starter's new rank, if it has had its turn.
    mutating func remove(_ job: StartedJob, thenRank rank: UInt64?) {
        jobs.remove(job)
        guard let old = leave(job), let next = jobs.oldest(of: job.starter) else { return }
        enter(next, rank: rank ?? old)
    }

    private mutating func enter(_ job: StartedJob, rank: UInt64) {
        ranks[job.number] = rank
        rotation.insert(Place(rank: rank, job: job))
    }

    private mutating func leave(_ job: StartedJob) -> UInt64? {
        guard let rank = ranks.removeValue(forKey: job.number) else { return nil }
        ranks.shrinkIfSparse()
        rotation.remove(Place(rank: rank, job: job))
        return rank
    }
}
