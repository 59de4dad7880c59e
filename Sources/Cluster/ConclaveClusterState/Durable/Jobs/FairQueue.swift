/// Jobs that wait. The starter with the fewest running attempts comes first, and equals take turns. A pure value.
///
/// For example, if starter A has 15 running attempts and starter B has none, B comes first, even if A's jobs are older.
struct FairQueue: Sendable {
    /// A starter's place in the rotation. The lowest comes first.
    struct RotationPosition: Comparable, Sendable {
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
        let position: RotationPosition
        /// The starter's first job.
        let job: StartedJob

        static func < (a: Self, b: Self) -> Bool { a.position < b.position }
    }

    private var entries = SortedSet<Entry>()
    private var rotation = SortedSet<Place>()
    /// Each starter's position, by the number of its first job.
    private var positions: [UInt64: RotationPosition] = [:]

    var count: Int { entries.count }

    var first: (position: RotationPosition, job: StartedJob)? { rotation.first.map { ($0.position, $0.job) } }

    func rank(of starter: ActorKey) -> UInt64? { first(of: starter).flatMap { positions[$0.job.number]?.rank } }

    /// - Parameter position: for a starter that has no other job here. Ranks must be distinct.
    mutating func add(_ record: JobRecord, _ position: @autoclosure () -> RotationPosition) {
        let entry = Entry(record)
        let first = first(of: entry.job.starter)
        entries.insert(entry)
        guard let first else { return enter(entry.job, position()) }
        if entry < first, let position = leave(first.job) { enter(entry.job, position) }
    }

    /// - Parameter rank: the starter's new rank, if it has had its turn.
    mutating func remove(_ record: JobRecord, thenRank rank: UInt64?) {
        entries.remove(Entry(record))
        guard let old = leave(record.job), let next = first(of: record.job.starter) else { return }
        enter(next.job, RotationPosition(running: old.running, rank: rank ?? old.rank))
    }

    /// Does nothing if the starter has no job here.
    mutating func changePosition(of starter: ActorKey, _ change: (inout RotationPosition) -> Void) {
        guard let first = first(of: starter), var position = leave(first.job) else { return }
        change(&position)
        enter(first.job, position)
    }

    private func first(of starter: ActorKey) -> Entry? {
        entries.first { $0.job.starter < starter }.flatMap { $0.job.starter == starter ? $0 : nil }
    }

    private mutating func enter(_ job: StartedJob, _ position: RotationPosition) {
        positions[job.number] = position
        rotation.insert(Place(position: position, job: job))
    }

    private mutating func leave(_ job: StartedJob) -> RotationPosition? {
        guard let position = positions.removeValue(forKey: job.number) else { return nil }
        positions.shrinkIfSparse()
        rotation.remove(Place(position: position, job: job))
        return position
    }
}
