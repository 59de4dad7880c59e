/// Tells stuck workers from busy ones by sampling their batch counts five times per handler time limit.
///
/// If the count is the same at five consecutive checks, one handler has held the worker for four to five periods. If
/// other workers are stuck already, two checks are enough, and checks come twice as often. Otherwise a wave of blocking
/// handlers would delay all actors by the full time for each set of workers that it blocks.
struct StallDetector {
    /// The number of checks within the time that a handler may hold its worker.
    static let checksPerTimeout: UInt64 = 5
    private static let checksInAWave: UInt64 = 2

    /// The last count of batches seen for each worker. `checks` is how many found this count since the worker was last
    /// reported stuck, including the first.
    private var sightings: [Int: (batches: UInt32, checks: UInt64)] = [:]

    /// Checks a worker that is running something. Returns true if it is stuck. Reports it again after the same number
    /// of checks, in case the caller could not replace it.
    mutating func isStuck(_ worker: Int, batches: UInt32, othersAreStuck: Bool) -> Bool {
        let checks = sightings[worker].map { $0.batches == batches ? $0.checks + 1 : 1 } ?? 1
        let isStuck = checks >= (othersAreStuck ? Self.checksInAWave : Self.checksPerTimeout)
        sightings[worker] = (batches, isStuck ? 1 : checks)
        return isStuck
    }

    mutating func forget(_ worker: Int) { sightings[worker] = nil }
}
