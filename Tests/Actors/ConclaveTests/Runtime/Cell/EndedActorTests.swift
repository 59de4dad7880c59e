import Conclave
import ConclaveTestSupport
import Testing

/// What ends together with an actor.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct EndedActorTests {
    private struct Keeper: Behavior {
        let replies: Journal<Reply<Int>>
        func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) { replies.note(reply) }
    }

    @Test(
        "an incarnation's asks end with it, and release their closures",
        .proves("ask-15"),
        arguments: [RestartType.temporary, .permanent],
        [false, true]
    )
    func asks(_ restart: RestartType, holds: Bool) async throws {
        let world = SteppedWorld()
        let replies = Journal<Reply<Int>>()
        let live = Counter()
        let keeper = try world.system.spawn { Keeper(replies: replies) }
        let asker = try world.system.spawn(options: SpawnOptions(restart: restart, onStop: .cancelHandler)) { Puppet() }
        asker.act { context in
            for _ in 0..<3 {
                let payload = Payload(live)
                context.ask(keeper, holdingMailbox: holds, { $0 }, { _ in .note("\(payload)") })
            }
        }
        world.settle()
        replies.entries[1](1)
        world.settle()
        #expect(replies.entries.map(\.isAwaited) == [true, false, true])
        asker.stop()
        world.settle()
        #expect(replies.entries.map(\.isAwaited) == [false, false, false])
        #expect(world.system.liveTimerCount == 0)
        replies.clear { _ in }
        #expect(live.value == 0)
        await world.shutdown()
    }

    @Test("an ask that stopping makes stays open until its timeout", .proves("ask-15"))
    func lastAsk() async throws {
        let world = SteppedWorld()
        let replies = Journal<Reply<Int>>()
        let keeper = try world.system.spawn { Keeper(replies: replies) }
        try world.system.spawn { Puppet(stopping: { $1.ask(keeper, { $0 }, { _ in .note("") }) }) }.stop()
        world.settle()
        #expect(replies.entries.map(\.isAwaited) == [true])
        world.advance(by: .seconds(5))
        #expect(replies.entries.map(\.isAwaited) == [false])
        await world.shutdown()
    }

    @Test(
        "sendWhenRoom throws for an actor that has ended, with any mailbox",
        .proves("mail-12"),
        arguments: [Mailbox.unbounded, .bounded(1, overflow: .suspendSender)],
        ExitKind.allCases
    )
    func sendWhenRoom(_ mailbox: Mailbox, _ exit: ExitKind) async throws {
        let world = SteppedWorld()
        let actor = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { Puppet() }
        exit.end(actor)
        world.settle()
        await #expect(throws: SendError.self) { try await actor.sendWhenRoom(.note("late")) }
        await #expect(throws: SendError.self) { try await actor.mapping(String.self) { .note($0) }.sendWhenRoom("") }
        #expect(world.system.deadLetterCount == 2)
        await world.shutdown()
    }

    @Test("sendWhenRoom throws in an abandoned handler, so that its loop ends", .proves("mail-12"))
    func abandonedProducer() async throws {
        let system = ActorSystem("producer", failureOutput: .none)
        let journal = Journal<String>()
        let gate = AsyncGate()
        let consumer = try system.spawn { Puppet() }
        let producer = try system.spawn { AsyncPuppet() }
        producer.act { _ in
            journal.note("began")
            await gate.wait()
            do { try await consumer.sendWhenRoom(.note("late")) } catch { journal.note("\(type(of: error))") }
            journal.note("over")
        }
        _ = await journal.first(1)
        producer.kill()
        _ = try await producer.terminated()
        gate.open()
        #expect(await journal.first(2) == ["began", "CancellationError"])
        await system.shutdown()
    }
}
