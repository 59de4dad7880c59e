import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite("An interval between snapshots that follows their size", .admitted(.computing)) struct GrowingIntervalTests {
    @Test("servers agree under all faults")
    func faults() throws {
        var options = RaftRunOptions()
        options.profile = .all
        options.faultPhase = .seconds(5)
        options.growsSnapshotInterval = true
        for seed in testSeeds(count: 2) {
            options.hasLateSnapshots = seed.isMultiple(of: 2)
            // The interval begins at 10 entries.
            #expect(try RaftSimulation.run(seed: seed, options).commits > 10)
        }
    }
}
