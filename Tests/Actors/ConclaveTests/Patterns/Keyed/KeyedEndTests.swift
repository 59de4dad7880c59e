import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedEndTests {
    @Test(
        "messages behind the end of a keyed actor reach the next one, in order",
        .proves("key-1"),
        arguments: [false, true]
    )
    func ownEnd(fails: Bool) async throws {
        let system = ActorSystem("keyed", failureOutput: .none)
        let journal = Journal<String>()
        // So short that idle actors are stopped meanwhile, too.
        let actors = try system.spawn {
            KeyedActors(idleTime: .microseconds(50), options: SpawnOptions()) { (_: Int) in Puppet(journal) }
        }
        for number in 0..<600 {
            actors.send(.note("\(number)"), to: 0)
            if number % 7 == 0 { actors.send(.act { if fails { throw Planned() } else { $0.stop() } }, to: 0) }
            if number % 30 == 29 { _ = try await actors.ask(0, timeout: .seconds(30)) { .count($0) } }
        }
        #expect(journal.entries == (0..<600).map { "\($0)" })
        #expect(system.deadLetterCount == 0)
        await system.shutdown()
    }

    @Test("a keyed actor that ends before its first message makes it a dead letter", .proves("key-1"))
    func neverReceives() async throws {
        let world = SteppedWorld()
        let starts = Journal<Int>()
        let actors = try world.system.spawn {
            KeyedActors(idleTime: .seconds(1)) { (key: Int) in
                starts.note(key)
                return Puppet(starting: { if key == 0 { $0.stop() } else { $0.myself.act { $0.stop() } } })
            }
        }
        for key in 0...1 { actors.send(.note("lost"), to: key) }
        world.settle()
        #expect(starts.entries == [0, 1] && world.system.deadLetterCount == 2)
        await world.shutdown()
    }

    @Test("a keyed actor is not stopped while it waits for a reply", .proves("key-3"))
    func pendingAsk() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let silent = try world.system.spawn { Puppet() }
        let actors = try world.system.spawn {
            KeyedActors(idleTime: .seconds(1)) { (_: Int) in Puppet(journal, stopping: { _, _ in journal.note("end") })
            }
        }
        let ask: Puppet.Act = { context in
            context.ask(silent, timeout: .seconds(5), { .keep($0) }) { .note(describe($0)) }
            context.cancel(context.ask(silent, { .keep($0) }) { .note(describe($0)) })
        }
        actors.send(.act(ask), to: 0)
        for _ in 0..<10 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["timeout", "end"])
        await world.shutdown()
    }

    @Test("a keyed actor is not stopped while it sends messages to itself", .proves("key-3"))
    func selfSent() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actors = try world.system.spawn {
            KeyedActors(idleTime: .seconds(1)) { (_: Int) in Puppet(stopping: { _, _ in journal.note("end") }) }
        }
        @Sendable func step(_ left: Int) -> Puppet.Message {
            .act { [time = world.time] context in
                time.advance(by: .seconds(1))
                if left == 0 { journal.note("done") } else { context.myself.send(step(left - 1)) }
            }
        }
        actors.send(step(1_000), to: 0)
        for _ in 0..<3 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["done", "end"])
        await world.shutdown()
    }
}
