import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// The wake-up protocol of workers that wait for events.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct PollingStressTests {
    /// Each step waits for the one before, so a single lost wake-up stops the test.
    @Test("events, messages, jobs and blocked handlers lose no wake-up", arguments: [1, 2, 4])
    func wakeUps(_ workers: Int) async throws {
        try await run(workers, watchdog: .milliseconds(100))
    }

    @Test("without a watchdog, blocking loses no wake-up while one worker is free")
    func unwatched() async throws { try await run(4, watchdog: nil) }

    private func run(_ workers: Int, watchdog: Duration?, function: String = #function) async throws {
        let end = ContinuousClock.now + stressDuration(0.3) / 4
        let systems = (0..<2).map { _ in ActorSystem("wake-ups", workers: workers, watchdog: watchdog) }
        let steps = Counter()
        var seeds = TestRandom.seeded(function)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0..<6 {
                let system = systems[number % 2]
                let events = PlannedEvents.make(for: system)
                let actor = try system.spawn { Puppet() }
                let seed = seeds.next()
                group.addTask {
                    var random = TestRandom(seed: seed)
                    while ContinuousClock.now < end {
                        await Self.step(random.below(5), system, events, actor, declares: watchdog != nil)
                        steps.up()
                    }
                }
            }
            try await group.waitForAll()
        }
        for system in systems {
            await system.shutdown()
            #expect(system.threadCount == 0)
        }
        print("polling: \(steps.value) steps with \(workers) workers")
    }

    private static func step(
        _ kind: Int,
        _ system: ActorSystem,
        _ events: PlannedEvents,
        _ actor: ActorRef<Puppet.Message>,
        declares: Bool
    ) async {
        switch kind {
        case 0:
            await withCheckedContinuation { done in events.add { actor.act { _ in done.resume() } } }
        case 1:
            await withCheckedContinuation { done in actor.act { _ in done.resume() } }
        case 2:
            await Task(executorPreference: system.taskExecutor) {}.value
        case 3:
            // The event ends the wait of the handler that it interrupts.
            await withCheckedContinuation { done in
                actor.act { context in
                    let gate = DispatchSemaphore(value: 0)
                    events.add { gate.signal() }
                    if declares { try context.blocking { gate.wait() } } else { gate.wait() }
                    done.resume()
                }
            }
        default:
            await withCheckedContinuation { done in
                events.add {
                    actor.act { context in
                        context.myself.act { _ in events.add { done.resume() } }
                    }
                }
            }
        }
    }
}
