import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveSimulation

@Suite(.admitted(.computing)) struct SeededSettingsTests {
    private let seeds: Range<UInt64> = 0..<30

    private var search: RaftRunOptions {
        var options = RaftRunOptions()
        options.drawsSettings = true
        return options
    }

    private func settings(_ options: RaftRunOptions) throws -> [ConsensusOptions] {
        try seeds.map { seed in
            let world = try RaftWorld(Simulation(seed: seed), options)
            return try #require(world.host(NodeID(1))).configuration().options
        }
    }

    @Test("the servers' read mode, times and limits vary only in a search", arguments: [false, true])
    func varies(isSearch: Bool) throws {
        let all = try settings(isSearch ? search : RaftRunOptions())
        #expect((Set(all.map(\.timing.leaseDriftPercent)).count > 1) == isSearch)
        #expect((Set(all.map(\.tick)).count > 1) == isSearch)
        #expect((Set(all.map(\.limits)).count > 1) == isSearch)
    }

    @Test("a seed keeps a given read mode, and never combines leases with faulty clocks")
    func leases() throws {
        var options = search
        for seed in seeds where options.nodeOptions(seed: seed).leaseReadDriftPercent != nil {
            #expect(!"\(RaftSimulation.plan(seed: seed, options))".contains("clock-"))
        }
        options.plan = try FaultPlan(text: "1 ms clock-rate 1 50000 ppm")
        #expect(seeds.allSatisfy { options.nodeOptions(seed: $0).leaseReadDriftPercent == nil })
        options.leaseDriftPercent = 7
        #expect(seeds.allSatisfy { options.nodeOptions(seed: $0).leaseReadDriftPercent == 7 })
    }

    @Test("a scenario repeats the settings that its seed has chosen")
    func scenario() throws {
        var options = search
        options.faultPhase = .seconds(2)
        let seed = try #require(seeds.first { options.nodeOptions(seed: $0).leaseReadDriftPercent != nil })
        let text = ClusterScenario(seed: seed, options).description
        func signature(_ text: String) throws -> UInt64 {
            try RaftSimulation.run(seed: seed, ClusterScenario(text: text).options).signature
        }
        let original = try RaftSimulation.run(seed: seed, options).signature
        #expect(try signature(text) == original)
        #expect(try signature(text.replacing(" settings=seed", with: "")) != original)
        let mistyped = text.replacing("settings=seed", with: "settings=1")
        #expect(throws: (any Error).self) { try ClusterScenario(text: mistyped) }
    }
}
