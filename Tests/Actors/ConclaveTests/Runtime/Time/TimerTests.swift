import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct TimerTests {
    @Test("a timer fires once and not before its time", .proves("timer-1"))
    func once() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { $0.after(.milliseconds(100), send: .note("fired")) }
        world.settle()
        world.advance(by: .nanoseconds(99_999_999))
        #expect(journal.entries == [])
        world.advance(by: .nanoseconds(1))
        #expect(journal.entries == ["fired"])
        world.advance(by: .seconds(10))
        #expect(journal.entries == ["fired"])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("timers fire in the order of their deadlines", .proves("timer-1"))
    func order() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { context in
            for delay in [5, 1, 4, 2, 3] { context.after(.seconds(delay), send: .note("\(delay)")) }
        }
        world.settle()
        world.advance(by: .seconds(5))
        #expect(journal.entries == ["1", "2", "3", "4", "5"])
        await world.shutdown()
    }

    @Test("a repeating timer fires every interval without drift", .proves("timer-2"))
    func repeating() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { context in
            let time = world.time
            context.every(.seconds(1)) { .note("\(time.now / 1_000_000_000)") }
        }
        world.settle()
        for _ in 0..<6 { world.advance(by: .milliseconds(700)) }
        #expect(journal.entries == ["2", "3", "4", "5"])
        #expect(world.system.liveTimerCount == 1)
        await world.shutdown()
        #expect(world.system.liveTimerCount == 0)
    }

    @Test("a repeating timer skips intervals while its message still waits", .proves("timer-2"))
    func skippedIntervals() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { $0.every(.seconds(1)) { .note("tick") } }
        world.settle()
        world.advance(by: .seconds(10))
        #expect(journal.entries == ["tick"])
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["tick", "tick"])
        await world.shutdown()
    }

    @Test("a cancelled timer sends nothing, even if its message already waits", .proves("timer-1"))
    func cancel() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { context in
            let once = context.after(.seconds(1), send: .note("never"))
            let often = context.every(.seconds(1)) { .note("never") }
            context.cancel(context.after(.seconds(1), send: .note("never")))
            world.time.advance(by: .seconds(2))  // both messages are in the mailbox now
            context.cancel(once)
            context.cancel(often)
        }
        world.settle()
        world.advance(by: .seconds(10))
        #expect(journal.entries == [])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("timers end with their incarnation, even if their message already waits", .proves("timer-3"))
    func endWithIncarnation() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn(options: .permanent) { Puppet(journal) }
        actor.act { context in
            context.after(.seconds(1), send: .note("never"))
            context.every(.seconds(1)) { .note("never") }
            world.time.advance(by: .seconds(1))
            throw Planned()
        }
        world.settle()
        world.advance(by: .seconds(10))
        #expect(journal.entries == [])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("timers and monitors that a stopping actor starts end with it", .proves("timer-3"))
    func startedWhileStopping() async throws {
        let world = SteppedWorld()
        func run() throws {
            let other = try world.system.spawn("other") { Puppet() }
            let actor = try world.system.spawn {
                Puppet(stopping: { _, context in
                    context.after(.seconds(1), send: .note("never"))
                    context.every(.seconds(1)) { .note("never") }
                    context.monitor(other) { _ in .note("never") }
                })
            }
            actor.stop()
            world.settle()
        }
        try run()
        #expect(world.system.liveTimerCount == 0)
        #expect(world.system.liveCellCount == 2)
        await world.shutdown()
    }

    @Test("a delay of 0 or less fires at once, and one beyond the clock's range never")
    func extremes() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { context in
            context.after(.seconds(-1), send: .note("past"))
            context.after(.zero, send: .note("now"))
            context.after(.seconds(Int64.max), send: .note("never"))
            context.every(.seconds(Int64.max)) { .note("never") }
        }
        world.settle()
        world.advance(by: .seconds(1_000_000))
        #expect(journal.entries.sorted() == ["now", "past"])
        await world.shutdown()
    }

    @Test("an alarm can be set for a time that passes meanwhile")
    func alarmForNow() async throws {
        let clock = DispatchTimeSource()
        let rung = Journal<Int>()
        for offset in 0..<200_000 { clock.setAlarm(at: clock.now + UInt64(offset % 200)) { rung.note(1) } }
        #expect(await !rung.first(1).isEmpty)
        clock.setAlarm(at: nil) {}
    }

    @Test("a repeating timer that is fired early continues from its deadline")
    func early() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { $0.every(.seconds(10)) { .note("tick") } }
        world.settle()
        world.system.releaseTimers()
        world.settle()
        #expect(journal.entries == ["tick"])
        #expect(world.system.liveTimerCount == 1)
        await world.shutdown()
    }

    @Test("the production clock fires timers in order")
    func productionClock() async throws {
        let system = ActorSystem("timers")
        let journal = Journal<String>()
        let actor = try system.spawn { Puppet(journal) }
        actor.act { context in
            // In this order, a pause between the calls cannot swap the deadlines.
            context.after(.milliseconds(10), send: .note("10"))
            context.after(.milliseconds(30), send: .note("30"))
            context.every(.milliseconds(100)) { .note("100") }
        }
        #expect(await journal.first(4) == ["10", "30", "100", "100"])
        await system.shutdown()
        #expect(system.liveTimerCount == 0)
    }
}
