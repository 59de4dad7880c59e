internal import Conclave
internal import ConclaveActorSimulation

package enum FaultKind: CaseIterable, Sendable {
    case network, cut, isolate, shape, slowLink, thinLinks, disconnect, heal
    case pause, kill, powerCut, restart, clockRate, clockJump
    case failSync, failWrite, failRead, slowDisk, hangDisk, fillDisk, freeDisk, rot, rotIdentity, rotSnapshot,
        misdirectWrite, loseWrites, oldCopy
    case wipe, replace, swap, demote, transfer

    func isIn(_ profile: FaultProfile) -> Bool {
        switch self {
        case .network, .cut, .isolate, .shape, .slowLink, .disconnect, .heal, .pause, .clockRate, .clockJump:
            profile.hasNetworkFaults
        case .thinLinks: profile.hasNetworkFaults
        case .kill, .powerCut, .restart, .failSync, .failWrite, .failRead, .slowDisk, .hangDisk, .fillDisk, .freeDisk,
            .rot, .rotIdentity, .rotSnapshot, .misdirectWrite, .loseWrites, .oldCopy:
            profile.hasDiskFaults
        case .wipe, .replace, .swap, .demote, .transfer: profile == .all
        }
    }

    var mends: Bool { self == .heal || self == .restart || self == .freeDisk }
}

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

    package init() {}

    package init(_ profile: FaultProfile, using random: inout SimulationRandom) {
        for kind in FaultKind.allCases where kind.isIn(profile) {
            weights[kind] = kind.mends ? 4 : max(0, Int.random(in: -1...3, using: &random))
        }
    }
}

extension ClosedRange<Duration> {
    func draw(_ random: inout SimulationRandom) -> Duration {
        .milliseconds(Int64.random(in: Int64(lowerBound.milliseconds)...Int64(upperBound.milliseconds), using: &random))
    }
}
