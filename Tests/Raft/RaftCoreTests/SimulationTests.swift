import ConclavePlantedBugs
import ConclaveTestSupport
import Foundation
import RaftScenario
import Testing

@testable import RaftCore

/// Random runs with lost, repeated and reordered messages, partitions, slow clocks, and crashes that lose unsynced
/// writes.
///
/// `CONCLAVE_SEEDS=5000 swift test --filter RaftCoreTests.SimulationTests` runs more seeds.
@Suite(.admitted(.alone)) struct SimulationTests {
    static let steps = 2500

    static let seeds = testSeeds(from: 1, count: testSize(quick: 8, full: 20))

    static func replay(_ seed: UInt64) -> Comment { "\(repeatCommand(seed: seed, "survivesFaults"))" }

    /// Counts events, because a run in which nothing happens proves nothing.
    private struct Met {
        var elections = 0
        var commits = 0
        var reads = 0
        var changes = 0
        var installations = 0
        var chunksAhead = 0

        mutating func add(_ checker: Checker) {
            elections += checker.elections
            commits += checker.committed.count
            reads += checker.readsAnswered
            changes += checker.changes
            installations += checker.installations
            chunksAhead += checker.chunksAhead
        }
    }

    @Test("a cluster stays safe during faults, and recovers after them", arguments: [1, 2, 3, 4, 5])
    func survivesFaults(servers: Int) async {
        var met = Met()
        await withTaskGroup(of: Checker.self) { group in
            for seed in Self.seeds { group.addTask { Self.live(seed: seed, servers: servers) } }
            for await checker in group { met.add(checker) }
        }
        let histories = Self.seeds.count
        #expect(met.elections >= histories && met.commits >= 10 * histories && met.reads >= histories)
        #expect(met.changes >= histories / 2 && met.installations >= histories / 6)
        #expect(met.chunksAhead >= histories / 6)
        print("\(servers) servers, \(histories) histories: \(met)")
    }

    @Test(
        "P43: a cluster that reuses ids stays safe while old disks get all messages",
        arguments: testSize(quick: [3], full: [2, 3])
    )
    func survivesFaultsWithReusedIDs(servers: Int) {
        var replacements = 0
        for seed in Self.seeds {
            let committed = Self.live(seed: seed, servers: servers, reusesIDs: true).committed
            let configurations = committed.filter { $0.kind == .configuration }.map(\.payload)
                .compactMap(Configuration.init(decoding:))
            replacements += configurations.count { configuration in
                configuration.records.contains { configuration.isVoter($0.id) && $0.incarnation != $0.id.rawValue }
            }
        }
        #expect(replacements >= Self.seeds.count / 2)
    }

    private static func live(seed: UInt64, servers: Int, reusesIDs: Bool = false) -> Checker {
        var simulation = Simulation(seed: seed, servers: servers, reusesIDs: reusesIDs)
        do {
            try simulation.runFaults(steps: steps)
            if try simulation.runPeace() == nil {
                Issue.record(Violation("no recovery: \(simulation.world.summary)"), replay(seed))
            }
        } catch {
            Issue.record(error, replay(seed))
        }
        return simulation.world.checker
    }

    /// Random runs show these bugs too rarely, or bare cores cannot have them. Scenarios or simulated clusters show
    /// them.
    static let takesMore: Set<PlantedBug> = [
        .asksForVotesBeforeDisk, .commitsOldTerms, .countsOldAcknowledgements, .admitsWipedServers, .appliesByChance,
        .confirmsAnyRound, .mixesClusters,
    ]

    /// Seeds that caught bugs. The search starts there, or at 1.
    static let catchingSeeds: [PlantedBug: UInt64] = [
        .keepsConfigurationAcrossSnapshot: 5, .commitsBeyondProof: 3, .forgetsVote: 120, .trustsLateCompletions: 130,
        .ignoresEarlierTerms: 7, .countsItselfWhenRemoved: 60, .ignoresLostEntries: 6, .believesInFewerVoters: 3,
        .ignoresOutgoingVoters: 54,
    ]

    /// The quick size searches the same seeds, but tries these first.
    static let shortcuts: [PlantedBug: UInt64] = [.forgetsVote: 143, .trustsLateCompletions: 158]

    @Test(
        "the checker detects a planted bug",
        arguments: PlantedBug.allCases.filter { !takesMore.contains($0) && $0.part == .raft }
    )
    func catches(bug: PlantedBug) {
        let first = Self.catchingSeeds[bug] ?? 1
        var seeds: [UInt64] = Array(first..<first + 300)
        if !TestSettings.isFull, let shortcut = Self.shortcuts[bug] { seeds.insert(shortcut, at: 0) }
        for seed in seeds {
            for servers in [3, 5] {
                var simulation = Simulation(seed: seed, servers: servers, bug: bug)
                do {
                    try simulation.runFaults(steps: Self.steps)
                    if try simulation.runPeace() == nil { throw Violation("no recovery") }
                } catch {
                    return print("\(bug.rawValue): seed \(seed), \(servers) servers: \(error)")
                }
            }
        }
        Issue.record("\(bug.rawValue) was not caught")
    }

    @Test("the same seed gives the same history")
    func deterministic() throws {
        var first = Simulation(seed: 7, servers: 5)
        var second = Simulation(seed: 7, servers: 5)
        try first.runFaults(steps: Self.steps)
        try second.runFaults(steps: Self.steps)
        #expect(first.world.network == second.world.network)
        #expect(first.world.checker.committed == second.world.checker.committed)
        for id in first.world.ids {
            #expect(first.world[id].disk == second.world[id].disk)
            #expect(first.world[id].unsynced == second.world[id].unsynced)
        }
    }
}
