import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct NamedTimerTests {
    private let world = SteppedWorld()
    private let journal = Journal<String>()

    @Test("a timer replaces the one with its name, even if that has fired", .proves("timer-11"))
    func replaces() async throws {
        try world.system.spawn { Puppet(journal) }.act { context in
            context.startTimer("a", every: .seconds(1)) { .note("replaced") }
            context.startTimer("b", after: .seconds(2), send: .note("b"))
            world.time.advance(by: .seconds(1))
            context.startTimer("a", after: .seconds(2), send: .note("a"))
        }
        world.settle()
        world.advance(by: .seconds(10))
        #expect(journal.entries == ["b", "a"])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("a timer with a name repeats until it is cancelled or its actor restarts", .proves("timer-11", "timer-3"))
    func cancels() async throws {
        let actor = try world.system.spawn(options: .permanent) { Puppet(journal) }
        actor.act { context in for name in ["a", "b"] { context.startTimer(name, every: .seconds(1)) { .note(name) } } }
        world.settle()
        world.advance(by: .seconds(1))
        actor.act { context in for name in ["a", "unknown"] { context.cancelTimer(name) } }
        world.advance(by: .seconds(1))
        actor.stop()
        world.advance(by: .seconds(5))
        #expect(journal.entries.sorted() == ["a", "b", "b"])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }
}
