/// Jobs that wait. The starter with the fewest running attempts comes first, and equals take turns. A pure value.
struct FairQueue: Sendable {
    /// A starter's place in the rotation. The lowest comes first.
    struct Standing: Comparable, Sendable {
        var running: Int
        var rank: UInt64

        static func < (a: Self, b: Self) -> Bool { (a.running, a.rank) < (b.running, b.rank) }
    }

    private struct Entry: Comparable {
        let job: StartedJob
        /// Orders the jobs of one starter. From the table's counter.
        let number: UInt64

        init(_ record: JobRecord) {
            job = record.job
            number = max(job.number, record.history.retryPlace)
        }

        static func < (a: Self, b: Self) -> Bool {
            a.job.starter == b.job.starter ? a.number < b.number : a.job.starter < b.job.starter
        }
    }

    private struct Place: Comparable {
        let standing: Standing
        /// The starter's first job.
        let job: StartedJob

        static func < (a: Self, b: Self) -> Bool { a.standing < b.standing }
    }

    private var entries = SortedSet<Entry>()
    private var rotation = SortedSet<Place>()
    /// By the number of each starter's first job.
    private var standings: [UInt64: Standing] = [:]

    var count: Int { entries.count }

    var first: (standing: Standing, job: StartedJob)? { rotation.first.map { ($0.standing, $0.job) } }

    func rank(of starter: ActorKey) -> UInt64? { first(of: starter).flatMap { standings[$0.job.number]?.rank } }

    /// - Parameter standing: for a starter that has no other job here. Ranks must be distinct.
    mutating func add(_ record: JobRecord, _ standing: @autoclosure () -> Standing) {
        let entry = Entry(record)
        let first = first(of: entry.job.starter)
        entries.insert(entry)
        guard let first else { return enter(entry.job, standing()) }
        if entry < first, let standing = leave(first.job) { enter(entry.job, standing) }
    }

    /// - Parameter rank: the starter's new rank, if it has had its turn.
    mutating func remove(_ record: JobRecord, thenRank rank: UInt64?) {
        entries.remove(Entry(record))
        guard let old = leave(record.job), let next = first(of: record.job.starter) else { return }
        enter(next.job, Standing(running: old.running, rank: rank ?? old.rank))
    }

    /// Does nothing if the starter has no job here.
    mutating func changeStanding(of starter: ActorKey, _ change: (inout Standing) -> Void) {
        guard let first = first(of: starter), var standing = leave(first.job) else { return }
        change(&standing)
        enter(first.job, standing)
    }

    private func first(of starter: ActorKey) -> Entry? {
        entries.first { $0.job.starter < starter }.flatMap { $0.job.starter == starter ? $0 : nil }
    }

    private mutating func enter(_ job: StartedJob, _ standing: Standing) {
        standings[job.number] = standing
        rotation.insert(Place(standing: standing, job: job))
    }

    private mutating func leave(_ job: StartedJob) -> Standing? {
        guard let standing = standings.removeValue(forKey: job.number) else { return nil }
        standings.shrinkIfSparse()
        rotation.remove(Place(standing: standing, job: job))
        return standing
    }
}
