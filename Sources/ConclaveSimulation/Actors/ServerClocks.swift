internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// The servers' times of day, for the timers of durable actors. They follow the simulation's time across restarts.
final class ServerClocks: Sendable {
    /// Leaves room for a clock that is behind. In microseconds, as all times here.
    private static let epoch: Int64 = 30 * 86_400_000_000

    private let trueTime: AgreedClock.Reading
    private let shifts = Mutex<[NodeID: Int64]>([:])

    init(_ simulation: Simulation) { trueTime = { [weak simulation] in Int64((simulation?.world.now ?? 0) / 1000) } }

    func setShift(of id: NodeID, seconds: Int) { shifts.withLock { $0[id] = Int64(seconds) * 1_000_000 } }

    /// A clock for a server that starts. Its monotonic clock is exact.
    func clock(of id: NodeID) -> AgreedClock {
        AgreedClock(
            timeOfDay: { [self] in Self.epoch + trueTime() + (shifts.withLock { $0[id] } ?? 0) },
            monotonic: trueTime
        )
    }
}
