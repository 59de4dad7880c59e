import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct BackgroundWorkTests {
    @Test("the result of background work, or its error, comes back as a message", .proves("timer-9"))
    func results() async throws {
        let system = ActorSystem("work")
        let journal = Journal<String>()
        let gate = AsyncGate()
        do {
            let actor = try system.spawn { Puppet(journal) }
            actor.act { context in
                context.run {
                    await gate.wait()
                    return 7
                } then: {
                    .note(describe($0))
                }
                context.run { () -> Int in
                    throw Planned()
                } then: {
                    .note(describe($0))
                }
            }
            actor.send(.note("goes on"))
            #expect(Set(await journal.first(2)) == ["goes on", "Planned"])
            gate.open()
            #expect(await journal.first(3).last == "7")
        }
        await system.shutdown()
        // A task is released soon after it has sent its result.
        try await waitUntil { system.liveCellCount == 0 }
    }

    @Test("background work is cancelled by its actor or its end, and has no result then", .proves("timer-9"))
    func cancelled() async throws {
        let system = ActorSystem("cancelled", failureOutput: .none)
        let journal = Journal<String>()
        let ends = Journal<String>()
        let actor = try system.spawn(options: .permanent) { Puppet(journal) }
        let clock = system.clock
        @Sendable func work(_ name: String) async {
            do { try await clock.sleep(for: .seconds(3_600)) } catch { ends.note(name) }
        }
        actor.act { context in
            let job = context.run {
                await work("by the actor")
            } then: { _ in
                .note("received")
            }
            context.run {
                await work("by the end")
            } then: { _ in
                .note("received")
            }
            context.cancel(job)
        }
        #expect(await ends.first(1) == ["by the actor"])
        actor.act { _ in throw Planned() }
        #expect(await ends.first(2).last == "by the end")
        // The next incarnation works as usual.
        actor.act { context in
            context.run {
                1
            } then: {
                .note(describe($0))
            }
        }
        #expect(await journal.first(1) == ["1"])
        await system.shutdown()
    }
}
