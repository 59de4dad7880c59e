import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Synchronization
import Testing

/// What a subscription has buffered is mail. All times are virtual.
@Suite(.admitted(.computing)) struct BufferedEventTests {
    private final class Count: Sendable { let value = Atomic(0) }

    private struct Archive<Events: AsyncSequence<Int, Never> & Sendable>: AsyncBehavior {
        let events: Events
        let then: @Sendable (Int) -> Void

        func started(_ context: borrowing Context<Int>) { context.subscribe(to: events) { $0 } }

        func receive(_ event: Int, _ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .milliseconds(100))
            then(event)
        }
    }

    private struct Sink: Behavior {
        let count: Count

        func receive(_ event: Int, _ context: borrowing Context<Int>) { count.value.add(1, ordering: .relaxed) }
    }

    private let simulation = Simulation(seed: 1)
    private let handled = Count()

    private func droppedByShutdown(of system: ActorSystem) throws -> Int {
        try simulation.run {
            await system.shutdown()
            do { try await system.run() } catch let loss as IncompleteShutdown { return loss.droppedMessages }
            return 0
        }
    }

    @Test(
        "a shutdown delivers or counts each buffered event",
        .proves("stop-21"),
        arguments: [200, 1000],
        [false, true]
    )
    func buffered(count: Int, isTopic: Bool) throws {
        let system = try simulation.machine("events") { _ in }.system
        let topic = Topic<Int>()
        let (stream, continuation) = AsyncStream<Int>.makeStream()
        let then: @Sendable (Int) -> Void = { [handled] _ in handled.value.add(1, ordering: .relaxed) }
        if isTopic {
            try system.spawn { Archive(events: topic.events(), then: then) }
        } else {
            try system.spawn { Archive(events: stream, then: then) }
        }
        for event in 0..<count {
            topic.publish(event)
            continuation.yield(event)
        }
        let dropped = try droppedByShutdown(of: system)
        #expect(handled.value.load(ordering: .relaxed) + dropped == count)
        #expect((dropped == 0) == (count == 200))
    }

    @Test("a stop delivers what a stream has buffered behind map and filter", .proves("stop-21"))
    func transformed() throws {
        let system = try simulation.machine("events") { _ in }.system
        let (stream, continuation) = AsyncStream<Int>.makeStream()
        let archive = try system.spawn { [handled] in
            Archive(events: stream.map { $0 + 1 }.filter { $0 > 10 }) { _ in handled.value.add(1, ordering: .relaxed) }
        }
        for event in 0..<100 { continuation.yield(event) }
        archive.stop()
        _ = try simulation.run { try await archive.terminated() }
        #expect(handled.value.load(ordering: .relaxed) == 90)
    }

    @Test("a shutdown waits for a topic's buffered events before it stops a younger actor", .proves("stop-22"))
    func younger() throws {
        let system = try simulation.machine("events") { _ in }.system
        let topic = Topic<Int>()
        let group = Group<Int>()
        try system.spawn { Archive(events: topic.events()) { group.broadcast($0) } }
        group.join(try system.spawn { [handled] in Sink(count: handled) })
        for event in 0..<30 { topic.publish(event) }
        #expect(try droppedByShutdown(of: system) == 0)
        #expect(handled.value.load(ordering: .relaxed) == 30)
    }
}
