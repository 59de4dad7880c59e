import Conclave
import ConclaveTestSupport
import Foundation
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct BalanceTests {
    /// Makes all workers equally fast: each handles one message in a round.
    private final class Rounds: @unchecked Sendable {
        // SAFETY: `condition` guards `arrivals`.
        private let condition = NSCondition()
        private var arrivals = 0
        private let workers: Int

        init(workers: Int) { self.workers = workers }

        /// Returns false after the last round. A round lasts longer than a batch may.
        func join() -> Bool {
            condition.lock()
            defer { condition.unlock() }
            let round = arrivals / workers
            guard round < 200 else { return false }
            arrivals += 1
            if arrivals % workers == 0 {
                let end = ContinuousClock.now + .milliseconds(1)
                while ContinuousClock.now < end {}
                condition.broadcast()
            }
            while arrivals / workers == round { condition.wait() }
            return true
        }
    }

    @Test("equal, busy actors get the same number of turns within a factor of four", arguments: [1, 2, 16])
    func equalTurns(workers: Int) async throws {
        let system = ActorSystem("balance", workers: workers, watchdog: nil)
        let rounds = Rounds(workers: workers)
        let begun = Journal<Bool>()
        let turns = Journal<Int>()
        @Sendable func work(_ actor: ActorRef<Puppet.Message>, count: Int = 0) {
            actor.act { _ in
                if count == 0 { begun.note(true) }
                if rounds.join() { work(actor, count: count + 1) } else { turns.note(count) }
            }
        }
        let actors = try (0..<4 * workers).map { _ in try system.spawn { Puppet() } }
        // Each worker gets one actor, and the last worker all the others.
        for index in 0..<workers - 1 {
            work(actors[index])
            _ = await begun.first(index + 1)
        }
        try system.spawn { Puppet() }.act { _ in for actor in actors[(workers - 1)...] { work(actor) } }
        let counts = await turns.first(actors.count).sorted()
        try #require(counts.count == actors.count)
        #expect(counts[counts.count - 1] <= 4 * counts[0])
        await system.shutdown()
    }
}
