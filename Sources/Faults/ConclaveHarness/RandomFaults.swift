import ConclaveFaultLanguage
import ConclaveSeededRandom
import RaftCore

/// The faults that a seed chooses for real processes. A repair follows each one.
struct RandomFaults: Equatable {
    struct Episode: Equatable {
        /// The time without a fault before this one.
        let calm: Duration
        let fault: Fault
        let length: Duration
    }

    /// Outlasts the move of a singleton with the default lease.
    private static let longestFault = Duration.milliseconds(4500)

    private(set) var episodes: [Episode] = []

    /// Every second fault takes the leader away. Each kind occurs once before any is repeated.
    ///
    /// The first fault cuts the leader off. Even a short run then has an old and a new leader at the same time.
    init(for duration: Duration, servers: [NodeID], using random: inout SplitMix64) {
        let longest = min(Self.longestFault, max(duration / 3, .milliseconds(10)))
        var rounds: [[Fault]] = [[], []]
        if servers.count > 1 {
            rounds[0] = [.kill(.leader), .suspend(.leader)].shuffled(using: &random) + [.isolate(.leader)]
        }
        var left = duration
        while true {
            let calm = longest * Int.random(in: 20...35, using: &random) / 100
            guard calm < left else { return }
            let length = min(longest * Int.random(in: 75...100, using: &random) / 100, left - calm)
            let turn = episodes.count % 2
            if rounds[turn].isEmpty {
                let kinds = turn == 0 ? Self.ofLeader(servers) : Self.ofAny(servers.shuffled(using: &random), &random)
                rounds[turn] = kinds.shuffled(using: &random)
            }
            episodes.append(Episode(calm: calm, fault: rounds[turn].removeLast(), length: length))
            left -= calm + length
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
