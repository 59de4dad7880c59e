import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct DynamicSupervisorLimitTests {
    private let world = SteppedWorld()

    @Test("a caller that has given up gets no child", .proves("restart-14"))
    func givenUp() async throws {
        let made = Journal<String>()
        let rooms = try world.system.spawn { [time = world.time] in
            DynamicSupervisor { (name: String) in
                made.note(name)
                if name == "slow" { time.advance(by: .seconds(6)) }
                return Puppet()
            }
        }
        try world.system.spawn { Puppet() }.act { context in
            for (name, seconds) in [("slow", 5), ("queued", 5), ("patient", 10)] {
                context.ask(rooms, timeout: .seconds(seconds)) {
                    .start(name, name: name, $0)
                } _: { _ in
                    .note("answered")
                }
            }
        }
        world.settle()
        world.scheduler.release()
        #expect(made.entries == ["slow", "patient"])
        #expect(try await rooms.children().map { $0.path.split(separator: "/").last } == ["patient"])
        await world.shutdown()
    }

    @Test("the limit counts a child until it has ended for good", .proves("restart-15"), arguments: [false, true])
    func limit(hasNames: Bool) async throws {
        let system = ActorSystem("limited", failureOutput: .none)
        let options = SpawnOptions(restart: .transient, backoff: RestartBackoff(.seconds(600), upTo: .seconds(600)))
        let rooms = try system.spawn {
            DynamicSupervisor(limit: 2, options: options) { (fails: Bool) in
                Puppet(starting: { _ in if fails { throw Planned() } })
            }
        }
        let waiting = try await rooms.start(false)
        waiting.act { _ in throw Planned() }
        let name = hasNames ? "room" : nil
        for round in 0..<200 {
            await #expect(throws: Planned.self) { try await rooms.start(true, name: name) }
            let child = try await rooms.start(false, name: name)
            await #expect(throws: TooManyChildren.self) { try await rooms.start(false) }
            if round % 2 == 0 { try await rooms.stop(child) } else { child.act { $0.stop() } }
            _ = try await child.terminated()
        }
        await system.shutdown()
        await world.shutdown()
    }

    @Test("by default, stop outlasts the shutdown time of a hung child", .proves("restart-14"), arguments: [5, 60])
    func hungChild(seconds: Int) async throws {
        world.scheduler.release()
        let options = SpawnOptions(shutdown: seconds == 5 ? nil : .timeout(.seconds(seconds)), onStop: .cancelHandler)
        let rooms = try world.system.spawn { DynamicSupervisor(options: options) { (_: Int) in AsyncPuppet() } }
        let child = try await rooms.start(1)
        let gate = AsyncGate()
        let begun = Journal<Void>()
        child.act { _ in
            begun.note(())
            await gate.wait()
        }
        _ = await begun.first(1)
        async let stopped = askFailure { try await rooms.stop(child) }
        // The timers of the ask and of the child's shutdown.
        try await waitUntil { world.system.liveTimerCount == 2 }
        world.time.advance(by: .seconds(seconds))
        #expect(await stopped == "answered: ()")
        gate.open()
        await world.shutdown()
    }

    @Test("stop gives up after its own timeout, and the child still ends", .proves("restart-14"))
    func ownTimeout() async throws {
        world.scheduler.release()
        let rooms = try world.system.spawn { DynamicSupervisor { (_: Int) in AsyncPuppet() } }
        let child = try await rooms.start(1)
        let gate = AsyncGate()
        let begun = Journal<Void>()
        child.act { _ in
            begun.note(())
            await gate.wait()
        }
        _ = await begun.first(1)
        async let stopped = askFailure { try await rooms.stop(child, timeout: .seconds(1)) }
        // The timers of the ask and of the child's shutdown.
        try await waitUntil { world.system.liveTimerCount == 2 }
        world.time.advance(by: .seconds(1))
        #expect(await stopped == "timeout")
        gate.open()
        _ = try await child.terminated()
        await world.shutdown()
    }
}
