internal import ConclaveActorSimulation

/// Faults of a simulated network. Each frame is affected independently.
public struct NetworkFaults: Hashable, Sendable {
    /// The delay of a frame, evenly distributed; 50 µs to 2 ms by default. Slow links add to it.
    public var delay: ClosedRange<Duration> = .microseconds(50) ... .milliseconds(2)
    /// How many of 1,000 frames are lost; 0 by default.
    public var dropsPerMille = 0
    /// How many of 1,000 frames arrive twice; 0 by default.
    public var duplicatesPerMille = 0
    /// How many of 1,000 frames may overtake earlier ones on the same link; 0 by default.
    public var reordersPerMille = 0
    /// How many of 1,000 frames arrive once more, up to `stragglerDelay` later and even if their connection has closed;
    /// 0 by default. No transport does that, but Raft must tolerate it.
    public var stragglersPerMille = 0
    /// The longest delay of a straggler: 5 s.
    public static let stragglerDelay = Duration.seconds(5)

    /// No faults, and the default delay.
    public init() {}

    /// No faults, and a round trip of up to 200 ms: the most that the default times allow.
    package static var distant: NetworkFaults {
        var faults = NetworkFaults()
        faults.delay = .milliseconds(98) ... .milliseconds(100)
        return faults
    }

    /// Draws the rates for a run. Each fault is off in half of all runs, and rare to frequent in the others.
    public static func swarm(using random: inout SimulationRandom) -> NetworkFaults {
        var faults = NetworkFaults()
        func rate(_ most: Int, _ random: inout SimulationRandom) -> Int {
            Bool.random(using: &random) ? 0 : Int.random(in: 1...most, using: &random)
        }
        faults.dropsPerMille = rate(150, &random)
        faults.duplicatesPerMille = rate(100, &random)
        faults.reordersPerMille = rate(200, &random)
        faults.stragglersPerMille = rate(60, &random)
        let slowest = Int64.random(in: 1...(Bool.random(using: &random) ? 5 : 60), using: &random)
        faults.delay = .microseconds(50) ... .milliseconds(slowest)
        return faults
    }
}

extension NetworkFaults {
    init(_ faults: FrameFaults) {
        delay = faults.delay
        dropsPerMille = faults.drops
        duplicatesPerMille = faults.duplicates
        reordersPerMille = faults.reorders
        stragglersPerMille = faults.stragglers
    }
}

extension Fault {
    package static func network(_ faults: NetworkFaults) -> Fault {
        .frames(
            FrameFaults(
                delay: faults.delay,
                drops: faults.dropsPerMille,
                duplicates: faults.duplicatesPerMille,
                reorders: faults.reordersPerMille,
                stragglers: faults.stragglersPerMille
            )
        )
    }
}
