import Conclave
import ConclaveTestSupport
import Foundation
import Testing

/// Relations between actors under random load.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct TownStressTests {
    @Test("nothing is left of links, groups, pools and other relations after random load")
    func everything() async throws {
        var random = TestRandom.seeded()
        let town = try Town()
        await town.live(until: ContinuousClock.now + stressDuration(testSize(quick: 0.3, full: 1)), &random)
        await town.expectNothingLeft()
        let restarts = town.system.counts.restarts
        let counts = "\(town.entries.value) entries, \(town.sold.value) sold, \(town.abandoned.value) abandoned"
        print("town stress: \(counts), \(restarts) restarts")
        #expect(restarts > 0)
    }
}
