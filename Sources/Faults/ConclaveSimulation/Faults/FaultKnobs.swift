internal import Conclave
package import ConclaveActorSimulation
internal import RaftCore

package enum FaultKind: CaseIterable, Sendable {
    case network, cut, isolate, shape, slowLink, thinLinks, disconnect, heal
    case pause, kill, powerCut, restart, clockRate, clockJump
    case failSync, failWrite, failRead, slowDisk, hangDisk, fillDisk, freeDisk, rot, rotIdentity, rotSnapshot,
        misdirectWrite, loseWrites, oldCopy
    case wipe, replace, swap, demote, transfer
    case deafen, longPartition, distantLinks, busyWorkers, wrongClock, reboot, blackout
    case stop, join, remove, switchBuild, rollback, repair, check

    /// The kinds that runs of the store and the registers draw. Their order and number determine each seed's plan.
    package static let ofRaft = allCases.prefix { $0 != .deafen }

    /// The weights of the faults that any cluster survives without operators. Pauses and partitions test its leases.
    package static let survivable: [FaultKind: Int] = [
        .network: 1, .cut: 1, .deafen: 1, .isolate: 4, .shape: 1, .thinLinks: 1, .disconnect: 1, .pause: 6,
        .clockRate: 1, .kill: 2, .powerCut: 2, .reboot: 1, .blackout: 1, .slowDisk: 1, .hangDisk: 1, .fillDisk: 1,
        .rot: 1, .rotIdentity: 1,
    ]

    package func isIn(_ profile: FaultProfile) -> Bool {
        switch self {
        case .network, .cut, .isolate, .shape, .slowLink, .disconnect, .heal, .pause, .clockRate, .clockJump,
            .thinLinks, .deafen, .longPartition, .distantLinks, .busyWorkers, .wrongClock:
            profile.hasNetworkFaults
        case .kill, .powerCut, .restart, .failSync, .failWrite, .failRead, .slowDisk, .hangDisk, .fillDisk, .freeDisk,
            .rot, .rotIdentity, .rotSnapshot, .misdirectWrite, .loseWrites, .oldCopy, .reboot, .blackout, .switchBuild,
            .rollback:
            profile.hasDiskFaults
        case .wipe, .replace, .swap, .demote, .transfer, .stop, .join, .remove, .repair, .check: profile == .all
        }
    }

    var mends: Bool { self == .heal || self == .restart || self == .freeDisk }
}

/// The mixture of faults that a seed draws, and the ranges of their values.
///
/// In the workloads `store` and `register`, a seed also draws these:
///
/// - `network`: a delay of up to 1 to 60 ms. Of 1,000 frames, up to 150 are lost, 100 duplicated, 200 reordered and 60
///   stragglers. A quarter of the seeds also have phases with a delay of 100 ms.
/// - `busy-workers`: 10 to 3,000 ms, in a quarter of the seeds.
/// - `wrong-clock`: 0, ±1, ±60 or ±86,400 s, in half of the seeds.
package struct FaultKnobs: Hashable, Sendable {
    /// Time between two faults; 100 ms to 2.5 s by default.
    package var interval: ClosedRange<Duration> = .milliseconds(100) ... .milliseconds(2_500)
    /// Relative frequency of each kind; 0 or absent for never. Random knobs give repairs a weight of 4. Each other kind
    /// gets 0 with probability 2/5, and otherwise 1 to 3.
    package var weights: [FaultKind: Int] = [:]
    /// How long a machine pauses; 10 ms to 3 s by default.
    package var pause: ClosedRange<Duration> = .milliseconds(10) ... .seconds(3)
    /// Added delay of a slow link; 5 to 200 ms by default.
    package var slowLink: ClosedRange<Duration> = .milliseconds(5) ... .milliseconds(200)
    /// Bandwidth of thin links in kbit/s; 8 to 256 by default. The simulated clients cause about 100 kbit/s.
    package var thinLinks = [8, 16, 32, 64, 128, 256]
    /// Error of a clock's rate in millionths; -50,000 to 50,000 by default, at most ±100,000.
    package var clockRate: ClosedRange<Int> = -50_000...50_000
    /// How far a clock jumps ahead; 1 ms to 2 s by default.
    package var clockJump: ClosedRange<Duration> = .milliseconds(1) ... .seconds(2)
    /// Added delay of a slow disk; 0 to 60 ms by default. 0 repairs the disk.
    package var slowDisk: ClosedRange<Duration> = .zero ... .milliseconds(60)
    /// How long a disk hangs; 100 ms to 8 s by default.
    package var hangDisk: ClosedRange<Duration> = .milliseconds(100) ... .seconds(8)
    /// How far a wrong time of day is ahead.
    package var clockShiftsSeconds = [0]
    /// Whether some repairs are checks.
    package var hasChecks = false
    /// The time after which the cluster replaces a silent server. If it is set, it determines all lengths and
    /// intervals, half of the faults are followed by a repair, and most hit the leader or the holder of a lease.
    private(set) var lease: Duration?

    /// The largest error of a clock's rate under leases, in millionths. Two clocks then differ by less than a tenth.
    static let leaseDrift = 45_000

    package init() {}

    package init(_ profile: FaultProfile, using random: inout SimulationRandom) {
        for kind in FaultKind.ofRaft where kind.isIn(profile) {
            weights[kind] = kind.mends ? 4 : max(0, Int.random(in: -1...3, using: &random))
        }
    }

    /// Aims faults at leases and moves. Some faults hide the effects of others, so half of the seeds leave out about
    /// half of the kinds.
    package init(_ weights: [FaultKind: Int], lease: Duration, using random: inout SimulationRandom) {
        self.weights = weights
        self.lease = lease
        thinLinks = (0...7).map { 20 << $0 }
        guard Bool.random(using: &random) else { return }
        let some = Set(FaultKind.allCases.filter { _ in Bool.random(using: &random) })
        if weights.keys.contains(where: some.contains) { self.weights = weights.filter { some.contains($0.key) } }
    }

    // Without a lease, only `wait` draws a number.

    /// A short time, one near the lease, or one beyond it.
    func span(_ random: inout SimulationRandom) -> Duration? {
        guard let lease else { return nil }
        let percents = [0...1, 1...40, 1...40, 40...200, 40...200, 40...200, 40...200, 200...450]
        let range = percents[Int.random(in: percents.indices, using: &random)]
        return (lease * range.lowerBound / 100...lease * range.upperBound / 100).draw(&random)
    }

    func wait(after kind: FaultKind, _ random: inout SimulationRandom) -> Duration {
        guard let lease, let span = span(&random) else { return interval.draw(&random) }
        switch kind {
        case .longPartition: return (lease * 9 / 2...lease * 15 / 2).draw(&random)
        // The next fault should often hit while actors move.
        case .stop, .join, .remove, .check:
            return Bool.random(using: &random) ? span : (.zero...lease / 50).draw(&random)
        default: return span
        }
    }

    func repair(after kind: FaultKind, _ random: inout SimulationRandom) -> FaultKind? {
        guard lease != nil, kind != .repair, kind != .check, Bool.random(using: &random) else { return nil }
        return hasChecks && Int.random(in: 0..<5, using: &random) < 2 ? .check : .repair
    }

    func aim(_ random: inout SimulationRandom) -> NodeID? {
        lease == nil ? nil : [.holder, .holder, .leader, nil, nil][Int.random(in: 0..<5, using: &random)]
    }
}

extension ClosedRange<Duration> {
    func draw(_ random: inout SimulationRandom) -> Duration {
        .milliseconds(Int64.random(in: Int64(lowerBound.milliseconds)...Int64(upperBound.milliseconds), using: &random))
    }
}
