import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StartTimeoutTests {
    /// Each start takes half as long as the one before, beginning with 16 s.
    private struct SlowStarter: AsyncBehavior {
        let starts: Counter
        let journal: Journal<String>

        func started(_ context: borrowing Context<String>) async throws {
            starts.up()
            try await context.sleep(for: .seconds(32 >> starts.value))
        }

        func receive(_ text: consuming String, _ context: borrowing Context<String>) async { journal.note(text) }
    }

    private func options(_ limit: Duration) -> SpawnOptions {
        var options = SpawnOptions.transient
        options.startTimeout = limit
        return options
    }

    @Test("a start that awaits for too long is killed and repeated", .proves("start-6"))
    func awaiting() async throws {
        let world = SteppedWorld()
        let starts = Counter()
        let journal = Journal<String>()
        world.system.onEvent {
            if case .actorFailed(_, let error as StartTimeout) = $0 { journal.note("\(error.limit)") }
        }
        let actor = try world.system.spawn(options: options(.seconds(5))) {
            SlowStarter(starts: starts, journal: journal)
        }
        actor.send("served")
        world.settle()
        for _ in 0..<60 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["5.0 seconds", "5.0 seconds", "served"])
        #expect(starts.value == 3)
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("spawn throws if a synchronous start returns late, and leaves no actor", .proves("start-6"))
    func late() async throws {
        let world = SteppedWorld()
        let before = world.system.liveCellCount
        #expect(throws: StartTimeout.self) {
            try world.system.spawn(options: options(.seconds(5))) {
                Puppet { _ in world.time.advance(by: .seconds(6)) }
            }
        }
        world.settle()
        #expect(world.system.liveCellCount == before)
        await world.shutdown()
    }

    @Test("a synchronous restart that hangs is abandoned and repeated", .proves("start-6"))
    func hanging() async throws {
        let system = ActorSystem("hanging", failureOutput: .none)
        let starts = Counter()
        let hang = DispatchSemaphore(value: 0)
        defer { hang.signal() }
        let actor = try system.spawn(options: options(.seconds(2))) {
            Puppet { _ in
                starts.up()
                if starts.value == 2 { hang.wait() }
            }
        }
        actor.act { _ in throw Planned() }
        try await actor.settle()
        #expect(starts.value == 3)
        await system.shutdown()
    }
}
