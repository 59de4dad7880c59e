import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StopTests {
    @Test(
        "an asynchronous handler may finish after a stop if its actor says so",
        .proves("shape-6"),
        arguments: [false, true]
    )
    func finishes(_ mayFinish: Bool) async throws {
        let system = ActorSystem("finishes")
        let journal = Journal<String>()
        let gate = AsyncGate()
        let options = SpawnOptions(onStop: mayFinish ? .finishHandler : .cancelHandler)
        let actor = try system.spawn(options: options) { AsyncPuppet() }
        actor.act { context in
            journal.note("begun")
            await gate.wait()
            journal.note(Task.isCancelled ? "cancelled" : "finished")
        }
        _ = await journal.first(1)
        system.stop(actor)
        _ = await system.snapshot(patience: .seconds(30))  // the actor answers after it has handled the order
        gate.open()
        _ = try await actor.terminated()
        #expect(journal.entries == ["begun", mayFinish ? "finished" : "cancelled"])
        await system.shutdown()
    }

    @Test("a handler that may finish can still ask its children")
    func children() async throws {
        let system = ActorSystem("children")
        let journal = Journal<String>()
        let gate = AsyncGate()
        let actor = try system.spawn(options: SpawnOptions(shutdown: .infinite, onStop: .finishHandler)) {
            AsyncPuppet()
        }
        actor.act { context in
            let child = try context.spawn { Puppet() }
            journal.note("begun")
            await gate.wait()
            journal.note(await askFailure { try await child.ask { .count($0) } })
        }
        _ = await journal.first(1)
        system.stop(actor)
        _ = await system.snapshot(patience: .seconds(30))
        gate.open()
        _ = try await actor.terminated()
        #expect(journal.entries == ["begun", "answered: 1"])
        await system.shutdown()
    }

    @Test("a handler that may finish is cancelled when the time to stop is over", .proves("shape-6"))
    func tooLong() async throws {
        let system = ActorSystem("too-long", failureOutput: .none)
        let journal = Journal<String>()
        let options = SpawnOptions(shutdown: .timeout(.seconds(1)))
        let actor = try system.spawn(options: options) { AsyncPuppet() }
        let clock = system.clock
        actor.act { _ in
            journal.note("begun")
            do { try await clock.sleep(for: .seconds(3_600)) } catch { journal.note("\(type(of: error))") }
        }
        _ = await journal.first(1)
        let reasons = Journal<String>()
        system.onEvent { if case .actorStopped(_, let reason) = $0 { reasons.note("\(reason)") } }
        system.stop(actor)
        #expect(await reasons.first(1) == ["shutdown"])
        #expect(await journal.first(2).last == "CancellationError")
        await system.shutdown()
    }
}
