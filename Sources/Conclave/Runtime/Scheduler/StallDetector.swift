/// Tells stuck workers from busy ones by sampling their batch counts five times per handler time limit.
///
/// If the count is the same at five consecutive checks, one handler has held the worker for four to five periods. If
/// other workers are stuck already, two checks are enough, and checks come twice as often. Otherwise a wave of blocking
/// handlers would delay all actors by the full time for each set of workers that it blocks.
package struct StallDetector {
    /// The number of checks within the time that a handler may hold its worker.
    package static let checksPerPatience: UInt64 = 5
    private static let checksInAWave: UInt64 = 2

    private struct Sighting {
        var batches: UInt32
        /// How many checks found this count since the worker was last reported stuck, including the first.
        var checks: UInt64
    }
    private var sightings: [Int: Sighting] = [:]

    package init() {}

    /// Checks a worker that is running something. Returns true if it is stuck. Reports it again after the same number
    /// of checks, in case the caller could not replace it.
    package mutating func isStuck(_ worker: Int, batches: UInt32, othersAreStuck: Bool) -> Bool {
        guard var sighting = sightings[worker], sighting.batches == batches else {
            sightings[worker] = Sighting(batches: batches, checks: 1)
            return false
        }
        sighting.checks += 1
        let isStuck = sighting.checks >= (othersAreStuck ? Self.checksInAWave : Self.checksPerPatience)
        if isStuck { sighting.checks = 1 }
        sightings[worker] = sighting
        return isStuck
    }

    package mutating func forget(_ worker: Int) { sightings[worker] = nil }
}
