internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// The servers' times of day, of which a minority may be wrong. Checks that no leader stamps a time that is ahead.
final class WrongClocks: Sendable {
    /// In microseconds, as all times here.
    static let allowedLead: Int64 = 500_000
    /// The time of day at which a user's cluster begins. A clock can be weeks behind it.
    static let epoch: Int64 = 30 * 86_400_000_000

    private let bound: Int
    private let trueTime: @Sendable () -> Int64
    private let fail: @Sendable (String) -> Void
    /// Has every server whose clock was ever wrong, because others may still remember that clock.
    private let shifts = Mutex<[NodeID: Int64]>([:])

    /// - Parameter start: the true time at which the simulation starts.
    init(_ simulation: Simulation, nodes: Int, start: Int64 = 0) {
        bound = (nodes - 1) / 2
        trueTime = { [weak simulation] in start + Int64(simulation?.time.microseconds ?? 0) }
        fail = { [weak simulation] in simulation?.fail($0) }
    }

    /// Returns false if half of the servers would have had a wrong clock.
    func shift(_ id: NodeID, seconds: Int) -> Bool {
        shifts.withLock { shifts in
            guard shifts[id] != nil || (seconds != 0 && shifts.count < bound) else { return false }
            shifts[id] = Int64(seconds) * 1_000_000
            return true
        }
    }

    /// Like `shift`, but the caller keeps the wrong clocks a minority.
    func set(_ id: NodeID, seconds: Int) { shifts.withLock { $0[id] = Int64(seconds) * 1_000_000 } }

    /// A clock for a server that starts. Its time of day counts from `epoch`, and its monotonic clock is exact.
    func clock(of id: NodeID, epoch: Int64 = 0) -> AgreedClock {
        AgreedClock(
            timeOfDay: { [self] in epoch + trueTime() + (shifts.withLock { $0[id] } ?? 0) },
            monotonic: trueTime
        )
    }

    func check(stamp: Int64, of id: NodeID) {
        let lead = stamp - trueTime()
        if lead > Self.allowedLead { fail("agreed time: server \(id) stamped a time that is \(lead / 1000) ms ahead") }
    }
}

extension FaultPlan {
    var hasWrongClocks: Bool { steps.contains { if case .wrongClock = $0.fault { true } else { false } } }

    /// Adds a change of a clock every few seconds. The other faults stay as they are.
    mutating func addWrongClocks(nodes: [NodeID], until end: Duration, using random: inout SimulationRandom) {
        let victims = nodes.shuffled(using: &random).prefix((nodes.count - 1) / 2)
        let interval: ClosedRange<Duration> = .milliseconds(100) ... .seconds(6)
        var time = interval.draw(&random)
        while time < end, let victim = victims.randomElement(using: &random) {
            let seconds = [0, 0, 1, -1, 60, -60, 86_400, -86_400].randomElement(using: &random) ?? 0
            let place = steps.firstIndex { $0.time > time } ?? steps.count
            steps.insert(Step(time: time, fault: .wrongClock(victim, seconds: seconds)), at: place)
            time += interval.draw(&random)
        }
    }
}
