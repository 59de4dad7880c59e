import RaftCore

/// Queries that wait for a read index. All that arrive in one batch share an index. A pure value.
struct PendingReads<Completion> {
    struct Batch {
        let id: ReadID
        let completions: [Completion]
        /// When their clients stop waiting, in ticks.
        let deadline: UInt64
    }

    private var arrived: [Completion] = []
    /// Invariant: ascending by id, and therefore by deadline.
    private var started: [Batch] = []
    private var lastID: UInt64 = 0
    private(set) var count = 0

    var hasArrivals: Bool { !arrived.isEmpty }

    mutating func add(_ completion: Completion) {
        count += 1
        arrived.append(completion)
    }

    /// Returns the id for all queries that have arrived.
    mutating func start(deadline: UInt64) -> ReadID {
        lastID += 1
        let id = ReadID(lastID)
        started.append(Batch(id: id, completions: arrived, deadline: deadline))
        arrived = []
        return id
    }

    func contains(_ id: ReadID) -> Bool { started.contains { $0.id == id } }

    /// Removes and returns the queries with this id. Nil after their deadline.
    mutating func take(_ id: ReadID) -> Batch? {
        guard let place = started.firstIndex(where: { $0.id == id }) else { return nil }
        count -= started[place].completions.count
        return started.remove(at: place)
    }

    mutating func expire(at now: UInt64) -> [Completion] {
        guard let oldest = started.first, oldest.deadline <= now else { return [] }
        let expired = started.prefix { $0.deadline <= now }.flatMap(\.completions)
        started.removeAll { $0.deadline <= now }
        count -= expired.count
        return expired
    }

    mutating func takeAll() -> [Completion] {
        let all = started.flatMap(\.completions) + arrived
        self = PendingReads()
        return all
    }
}
