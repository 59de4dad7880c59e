import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(5))) struct LeakTests {
    // In a separate process, because other tests use systems and nodes too.
    @Test("after shutdown no actor, node, timer, thread or system is left")
    func counters() async {
        await #expect(processExitsWith: .success) {
            #expect(ActorSystem.nodesInUse == 0)
            var random = TestRandom.seeded("counters")
            for round in 0..<testSize(quick: 6, full: 20) {
                try await Self.live(round, &random)
                // Tasks hold their actor until they get a thread and end.
                let end = ContinuousClock.now + .seconds(20)
                while ActorSystem.liveSystemCount + ActorSystem.nodesInUse + ThreadBudget.inUse > 0,
                    ContinuousClock.now < end
                { await Task.yield() }
                #expect(ActorSystem.liveSystemCount == 0)
                #expect(ActorSystem.nodesInUse == 0)
                #expect(ThreadBudget.inUse == 0)
            }
        }
    }

    private static func live(_ round: Int, _ random: inout TestRandom) async throws {
        let towns = [try Town(workers: 1 + round % 4), try Town(workers: 2)]
        let end = ContinuousClock.now + .milliseconds(30)
        await withTaskGroup(of: Void.self) { group in
            for town in towns {
                var random = TestRandom(seed: random.next())
                group.addTask { await town.live(until: end, &random) }
            }
        }
        for town in towns { await town.expectNothingLeft() }
    }
}
