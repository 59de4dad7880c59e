import ConclaveTestSupport
import Testing

@testable import Conclave

/// A shutdown after its time limit, while no code hangs.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct OverdueShutdownTests {
    /// Takes a millisecond to destroy, until the test is over. A few thousand stand for millions of ordinary messages.
    private final class Heavy: Sendable {
        let destroyed: Counter
        let isOver: Counter

        init(_ destroyed: Counter, _ isOver: Counter) {
            self.destroyed = destroyed
            self.isOver = isOver
        }

        deinit {
            let end = ContinuousClock.now + .milliseconds(1)
            while isOver.value == 0, ContinuousClock.now < end {}
            destroyed.up()
        }
    }

    private struct Sink: Behavior {
        func receive(_ message: consuming Heavy, _ context: borrowing Context<Heavy>) {}
    }

    @Test("a shutdown does not wait until killed actors have discarded any backlog", .proves("stop-13"))
    func backlog() async throws {
        let system = ActorSystem("overdue", workers: 2, watchdog: nil, failureOutput: .none)
        let warnings = Journal<String>()
        system.onLog { if $0.level == .warning { warnings.note($0.fields["event"] ?? "") } }
        let destroyed = Counter()
        let isOver = Counter()
        let sink = try system.spawn { Sink() }
        let backlog = 50_000
        for _ in 0..<backlog { sink.send(Heavy(destroyed, isOver)) }
        let service = Task { try await system.run(shutdownWithin: .milliseconds(10)) }
        service.cancel()
        await #expect(throws: IncompleteShutdown.self) { try await service.value }
        #expect(destroyed.value < backlog)
        #expect(warnings.entries.contains("shutdownIncomplete"))
        isOver.up()
        try await waitUntil { system.root == nil && system.threadCount == 0 }
        #expect(destroyed.value == backlog)
    }

    @Test("half a second after a shutdown's limit, all actors are killed at once", .proves("stop-13"))
    func killsAll() async throws {
        let world = SteppedWorld()
        for _ in 0..<10 { try world.system.spawn { Puppet() } }
        let root = try #require(world.system.root)
        let actors = root.children.all
        let shutdown = Task { await world.system.shutdown(within: .zero) }
        _ = await world.scheduler.becameReady.first(1)
        world.time.advance(by: .zero)
        // Some progress is no reason to keep the order.
        while root.children.all.count == 10 { world.scheduler.step() }
        world.time.advance(by: .milliseconds(500))
        #expect(actors.prefix(9).allSatisfy { $0.header.hasSystemMail })
        world.settle()
        await shutdown.value
    }
}
