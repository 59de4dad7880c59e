internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import ConclaveRaftLog
internal import Synchronization

extension RaftNodeOptions {
    /// Lets the seed choose settings with which a short run takes and sends snapshots. Five seeds in a row cover all.
    ///
    /// Three of five seeds have an interval that grows with the state. Three of five keep no entries before a snapshot,
    /// so a follower that lags needs the snapshot.
    ///
    /// - Parameters:
    ///   - entries: the interval of the seeds that have a fixed one.
    ///   - least: the first interval of the other seeds. It grows with the state, as in production.
    mutating func scaleSnapshots(seed: UInt64, entries: Int, growingFrom least: Int, entryBytes: Int) {
        let variant = seed % 5
        if variant.isMultiple(of: 2) {
            snapshotPolicy.leastEntries = least
            snapshotPolicy.entryBytes = entryBytes
        } else {
            snapshotAfterEntries = entries
        }
        logTailEntries = variant == 1 || variant == 2 ? entries / 5 : 0
    }
}

/// A real node applies further commands before and while it writes a snapshot. So up to 0.3 s pass before a write.
final class SnapshotDelays: Sendable {
    private let random: Mutex<SimulationRandom>

    init(seed: UInt64) { random = Mutex(SimulationRandom(seed: ~seed &+ 3 << 40)) }

    func next() -> Duration {
        random.withLock { random in
            let longest: Int64 = Bool.random(using: &random) ? 5_000 : 300_000
            return .microseconds(Int64.random(in: 1...longest, using: &random))
        }
    }
}
