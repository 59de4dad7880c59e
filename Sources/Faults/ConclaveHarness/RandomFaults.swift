import ConclaveFaultLanguage
import ConclaveSeededRandom
import RaftCore

/// The faults that a seed chooses for real processes. The last step is a repair.
struct RandomFaults: Equatable {
    struct Step: Equatable {
        /// The time since the step before.
        let delay: Duration
        let faults: [Fault]
    }

    /// What happens between two repairs.
    private enum Pattern: CaseIterable { case single, overlapping, killOfAll }

    /// Outlasts the move of a singleton with the default lease.
    private static let longestFault = Duration.milliseconds(4500)

    private(set) var steps: [Step] = []

    /// Every second fault takes the leader away. Each kind occurs once before any is repeated.
    ///
    /// The first fault cuts the leader off. Even a short run then has an old and a new leader at the same time.
    init(
        for duration: Duration,
        servers: [NodeID],
        overlaps: Bool,
        faultLength: Duration? = nil,
        using random: inout SplitMix64
    ) {
        let longest = min(Self.longestFault, max(duration / 3, .milliseconds(10)))
        // A cluster needs more time to recover from a longer fault.
        let calmScale = max(longest, min(faultLength ?? .zero, duration / 3))
        var rounds: [[Fault]] = [[], []]
        if servers.count > 1 {
            rounds[0] = [.kill(.leader), .suspend(.leader)].shuffled(using: &random) + [.isolate(.leader)]
        }
        var patterns: [Pattern] = []
        var left = duration
        for episode in 0... {
            let calm = calmScale * Int.random(in: 20...35, using: &random) / 100
            guard calm < left else { return }
            let drawn = longest * Int.random(in: 75...100, using: &random) / 100
            let length = min(faultLength ?? drawn, left - calm)
            left -= calm + length
            let turn = episode % 2
            if patterns.isEmpty { patterns = Pattern.allCases.shuffled(using: &random) }
            let pattern = turn == 1 && overlaps && servers.count > 1 ? patterns.removeLast() : .single
            guard pattern != .killOfAll else {
                steps += [Step(delay: calm, faults: servers.map(Fault.kill)), Step(delay: length, faults: [.repair])]
                continue
            }
            if rounds[turn].isEmpty {
                let kinds = turn == 0 ? Self.ofLeader(servers) : Self.ofAny(servers.shuffled(using: &random), &random)
                rounds[turn] = kinds.shuffled(using: &random)
            }
            steps.append(Step(delay: calm, faults: [rounds[turn].removeLast()]))
            // The second fault is no start and no graceful stop, because those may need a majority.
            let second = pattern == .overlapping ? Self.ofLeader(servers).randomElement(using: &random) : nil
            if let second { steps.append(Step(delay: length / 2, faults: [second])) }
            steps.append(Step(delay: second == nil ? length : length / 2, faults: [.repair]))
        }
    }

    private static func ofLeader(_ servers: [NodeID]) -> [Fault] {
        [.kill(.leader), .suspend(.leader)] + (servers.count > 1 ? [.isolate(.leader)] : [])
    }

    private static func ofAny(_ servers: [NodeID], _ random: inout SplitMix64) -> [Fault] {
        let one = servers[0]
        let ofProcesses: [Fault] = [.kill(one), .stop(one), .suspend(one), .killAndStart(.leader)]
        guard servers.count > 1 else { return ofProcesses }
        let delay = Duration.milliseconds(Int.random(in: 20...250, using: &random))
        return ofProcesses + [
            .isolate(one), .deafen(.leader), .cut(from: .leader, to: one), .shape(.halves, .leader),
            .shape(.bridge, one), .slowBothWays(.leader, one, delay), .disconnect(.leader, one),
        ]
    }
}
