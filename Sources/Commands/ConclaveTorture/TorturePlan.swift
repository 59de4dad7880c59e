import ConclaveRaftLog
import ConclaveSeededRandom

package enum TortureKind: String, CaseIterable {
    case kill, pause, partition
    case oneWay = "one-way"
    case slow, thin, disk, membership, clock
}

/// One fault of a torture run.
struct PlannedFault: Equatable {
    /// What happens to the victims.
    enum Action: Equatable {
        case kill
        case pause
        /// With a bridge, one of the other servers keeps its links to the victims.
        case partition(hasBridge: Bool)
        case oneWay(isOutgoing: Bool)
        case slow(Duration)
        case thin(kilobitsPerSecond: Int)
        case damage(LogDamage)
        case replace(killsLeader: Bool)
        case wrongClock(seconds: Int)
    }

    var kind: TortureKind
    var action: Action
    /// Indices into the list of members, in which the current leader comes first.
    var victims: [Int]
    /// The time since the start of the run. The fault waits if the cluster has not recovered from the previous one.
    var start: Duration
    var duration: Duration
}

/// The faults of a run, which follow from its seed. Every kind occurs once before any kind is repeated.
struct TorturePlan: Equatable {
    private(set) var faults: [PlannedFault] = []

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
            let (action, count) = Self.draw(kind, nodes: options.nodes, &random)
            var places = (1..<options.nodes).shuffled(using: &random)
            // Two out of three faults hit the leader.
            places.insert(0, at: Int.random(in: 0..<3, using: &random) > 0 ? 0 : places.count)
            let fault = PlannedFault(
                kind: kind,
                action: action,
                victims: Array(places.prefix(count)),
                start: .milliseconds(number * slot + slot / 4),
                duration: .milliseconds(slot * Int.random(in: 20...60, using: &random) / 100)
            )
            faults.append(fault)
        }
    }

    private static func draw(
        _ kind: TortureKind,
        nodes: Int,
        _ random: inout SplitMix64
    ) -> (action: PlannedFault.Action, victims: Int) {
        let minority = Int.random(in: 1...(nodes - 1) / 2, using: &random)
        let isRare = Int.random(in: 0..<4, using: &random) == 0
        switch kind {
        case .kill: return (.kill, isRare ? nodes : minority)
        case .pause: return (.pause, minority)
        case .partition: return (.partition(hasBridge: isRare), minority)
        case .oneWay: return (.oneWay(isOutgoing: Bool.random(using: &random)), 1)
        case .slow: return (.slow(.milliseconds(10 * Int.random(in: 2...25, using: &random))), minority)
        case .thin: return (.thin(kilobitsPerSecond: 250 << Int.random(in: 0...4, using: &random)), minority)
        case .disk: return (.damage(isRare ? .tornTail : .flippedBit), 1)
        case .membership: return (.replace(killsLeader: isRare), 1)
        case .clock: return (.wrongClock(seconds: (isRare ? -1 : 1) * (Bool.random(using: &random) ? 10 : 86_400)), 1)
        }
    }
}
