import ConclaveTestSupport
import Testing

@testable import Conclave

/// Each actor keeps its own waits, so several threads can find the same cycle.
@Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct AskCycleRaceTests {
    @Test("exactly one ask fails if several threads close a cycle together", .proves("ask-9"), arguments: [2, 3, 5])
    func racingCycle(size: Int) async throws {
        let system = ActorSystem("ring", workers: size)
        let ring = try (0..<size).map { _ in try system.spawn { AsyncPuppet() } }
        for _ in 0..<100 {
            let arrived = Counter()
            let lengths = Journal<Int>()
            for (place, actor) in ring.enumerated() {
                actor.act { _ in
                    arrived.up()
                    while arrived.value < size { Pause.offerProcessor() }
                    do {
                        _ = try await ring[(place + 1) % size].ask(timeout: .seconds(600)) { .count($0) }
                        lengths.note(0)
                    } catch let cycle as AskCycle { lengths.note(cycle.actors.count) }
                }
            }
            let failed = await lengths.first(size, within: 60).filter { $0 > 0 }
            try #require(failed == [size])
        }
        await system.shutdown()
    }
}
