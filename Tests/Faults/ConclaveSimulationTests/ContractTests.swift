import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

/// The promises of the actor library, checked over many seeds. `Scripts/simulate-actors` runs 10,000.
@Suite(.admitted(.computing)) struct ContractTests {
    @Test("delivery, life cycles, restarts and asks keep their contract over many seeds")
    func contractHolds() throws {
        let seeds = testSeeds(count: testSize(quick: 50, full: 200))
        var failures = 0
        for seed in seeds {
            do {
                failures += try ContractWorld.run(seed: seed).failures
            } catch {
                Issue.record("seed \(seed): \(error); \(repeatCommand(seed: seed))")
                return
            }
        }
        print("\(seeds.count) seeds, \(failures) planned failures and restarts")
        #expect(failures > seeds.count)
    }

    @Test("a planted ordering bug in a mailbox is found within 20 seeds, and found again")
    func plantedBugIsCaught() throws {
        var caught: (seed: UInt64, violation: String)?
        for seed in 0..<20 as Range<UInt64> where caught == nil {
            do { try ContractWorld.run(seed: seed, planted: .newestFirst) } catch { caught = (seed, "\(error)") }
        }
        let found = try #require(caught)
        print("caught by seed \(found.seed): \(found.violation)")
        #expect(found.violation.contains("arrived before"))
        let again = #expect(throws: SimulationError.self) {
            try ContractWorld.run(seed: found.seed, planted: .newestFirst)
        }
        #expect(again.map { "\($0)" } == found.violation)
    }

    @Test("a delivery checker reports early, late, duplicated and lost messages")
    func deliveryChecker() {
        var checker = DeliveryChecker()
        let first = checker.sent(from: 1, to: 2)
        let second = checker.sent(from: 1, to: 2)
        #expect(checker.received(second, from: 1, by: 2)?.contains("before message 0") == true)
        #expect(checker.received(first, from: 1, by: 2) == nil)
        #expect(checker.received(first, from: 1, by: 2)?.contains("twice") == true)
        #expect(checker.received(7, from: 1, by: 2)?.contains("never sent") == true)
        #expect(checker.missing()?.contains("1 messages did not arrive") == true)
        #expect(checker.missing(deadLetters: 1) == nil)
    }

    @Test("a lifecycle checker reports hooks and messages in the wrong order")
    func lifecycleChecker() {
        var checker = LifecycleChecker()
        #expect(checker.received(1) != nil)
        #expect(checker.started(1) == nil)
        #expect(checker.received(1) == nil)
        #expect(checker.started(1) != nil)
        checker.failing(1)
        #expect(checker.received(1) != nil)
        #expect(checker.stopping(1) == nil)
        #expect(checker.received(1) != nil)
        #expect(checker.stopping(1) != nil)
        #expect(checker.starts(of: 1) == 2)
    }
}
