import ConclaveFaultLanguage
import ConclaveSeededRandom
import RaftCore

package enum TortureKind: String, CaseIterable {
    case kill, pause, partition
    case oneWay = "one-way"
    case slow, thin, disk, membership, clock

    /// Nil for a repair, and for a transfer of the leadership.
    init?(_ fault: Fault) {
        switch fault {
        case .kill, .stop, .killAndStart: self = .kill
        case .pause, .suspend: self = .pause
        case .cutBothWays, .split, .isolate, .shape, .disconnect: self = .partition
        case .cut, .deafen: self = .oneWay
        case .slowLink, .slowBothWays: self = .slow
        case .thinLinks: self = .thin
        case .powerCut, .rot: self = .disk
        case .replace: self = .membership
        case .wrongClock(_, let seconds) where seconds != 0: self = .clock
        default: return nil
        }
    }
}

/// The faults of a run, which follow from its seed. Every kind occurs once before any kind is repeated.
struct TorturePlan: Equatable {
    /// Faults that begin together. A repair ends them.
    struct Episode: Equatable {
        var kind: TortureKind
        var faults: [Fault]
        /// The time since the start of the run. It waits if the cluster has not recovered from the previous episode.
        var start: Duration
        var duration: Duration
    }

    private(set) var episodes: [Episode] = []

    init(_ options: TortureOptions, seed: UInt64) {
        guard !options.faults.isEmpty else { return }
        var random = SplitMix64(seed: seed)
        // Each fault has a slot of time. A short run has shorter slots, so that all kinds fit.
        let milliseconds = options.seconds * 1000
        let slot = min(max(milliseconds / options.faults.count, 1000), 4000)
        var round: [TortureKind] = []
        for number in 0..<milliseconds / slot {
            if round.isEmpty { round = options.faults.shuffled(using: &random) }
            let kind = round.removeLast()
            let episode = Episode(
                kind: kind,
                faults: Self.draw(kind, nodes: options.nodes, &random),
                start: .milliseconds(number * slot + slot / 4),
                duration: .milliseconds(slot * Int.random(in: 20...60, using: &random) / 100)
            )
            episodes.append(episode)
        }
    }

    private static func draw(_ kind: TortureKind, nodes: Int, _ random: inout SplitMix64) -> [Fault] {
        let all = (1...nodes).map { NodeID(UInt64($0)) }
        var minority = Array(all.shuffled(using: &random).prefix(Int.random(in: 1...(nodes - 1) / 2, using: &random)))
        // Two out of three faults aim at the leader.
        if Int.random(in: 0..<3, using: &random) > 0 { minority[0] = .leader }
        let one = minority[0]
        let isRare = Int.random(in: 0..<4, using: &random) == 0
        switch kind {
        case .kill: return (isRare ? all : minority).map(Fault.kill)
        case .pause: return minority.map(Fault.suspend)
        case .partition:
            return [isRare ? .shape(.bridge, all[.random(in: all.indices, using: &random)]) : .split(minority)]
        case .oneWay:
            return Bool.random(using: &random)
                ? [.deafen(one)] : all.filter { $0 != one }.map { .cut(from: one, to: $0) }
        case .slow:
            let delay = Duration.milliseconds(10 * Int.random(in: 2...25, using: &random))
            let others = all.filter { !minority.contains($0) }
            return minority.flatMap { server in others.map { Fault.slowBothWays(server, $0, delay) } }
        case .thin:
            let rate = 250 << Int.random(in: 0...4, using: &random)
            return minority.map { .thinLinks($0, kilobitsPerSecond: rate) }
        case .disk: return [isRare ? .powerCut(one) : .rot(one)]
        case .membership: return [.replace(one)] + (isRare ? [.killAndStart(.leader)] : [])
        case .clock:
            let seconds = (isRare ? -1 : 1) * (Bool.random(using: &random) ? 10 : 86_400)
            return [.wrongClock(one, seconds: seconds), .transfer(to: one)]
        }
    }
}
