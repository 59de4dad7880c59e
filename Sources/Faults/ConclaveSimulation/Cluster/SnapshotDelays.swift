internal import ConclaveActorSimulation
internal import Synchronization

/// A real node applies further commands before and while it writes a snapshot.
final class SnapshotDelays: Sendable {
    private let random: Mutex<SimulationRandom>

    init(_ random: SimulationRandom) { self.random = Mutex(random) }

    func next() -> Duration {
        random.withLock { random in
            let longest: Int64 = Bool.random(using: &random) ? 5_000 : 300_000
            return .microseconds(Int64.random(in: 1...longest, using: &random))
        }
    }
}
