import Conclave
import ConclaveTestSupport
import Testing

/// Asks whose answer is the next message of the actor that asked.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct HeldMailboxTests {
    private let world = SteppedWorld()
    private let journal = Journal<String>()
    private let replies = Journal<Reply<Int>>()

    private struct Keeper: Behavior {
        let replies: Journal<Reply<Int>>
        func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) { replies.note(reply) }
    }

    /// Asks an actor that puts the token into `replies`.
    private func asking(cancels: Bool = false) throws -> Puppet.Act {
        let keeper = try world.system.spawn { [replies] in Keeper(replies: replies) }
        return { context in
            let ask = context.ask(keeper, holdingMailbox: true, { $0 }, { .note(describe($0)) })
            if cancels { context.cancel(ask) }
        }
    }

    private func asker(_ options: SpawnOptions = SpawnOptions()) throws -> ActorRef<Puppet.Message> {
        try world.system.spawn(options: options) { [journal] in Puppet(journal) }
    }

    @Test("a stop waits for a chain of holds as for one handler", .proves("shape-6"))
    func chain() async throws {
        let next = try asking()
        let keeper = try world.system.spawn { [replies] in Keeper(replies: replies) }
        let actor = try asker()
        actor.act { $0.ask(keeper, holdingMailbox: true, { $0 }, { _ in .act(next) }) }
        world.settle()
        actor.stop()
        world.settle()
        world.advance(by: .seconds(3))
        replies.entries[0](1)
        world.settle()
        #expect(replies.entries.map(\.isAwaited) == [false, true])
        world.advance(by: .seconds(2))
        #expect(replies.entries.map(\.isAwaited) == [false, false])
        #expect(ActorHandle(actor).isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test(
        "the answer is received before the messages that waited for it",
        .proves("ask-13"),
        arguments: [Mailbox.unbounded, .bounded(3, overflow: .rejectNewest)]
    )
    func order(mailbox: Mailbox) async throws {
        let actor = try asker(SpawnOptions(mailbox: mailbox))
        actor.act(try asking())
        actor.send(.note("before"))
        world.settle()
        actor.send(.note("during"))
        #expect(!world.scheduler.step(), "a message wakes no actor that holds its mailbox")
        #expect(journal.entries == [])
        replies.entries[0](7)
        world.settle()
        #expect(journal.entries == ["7", "before", "during"])
        await world.shutdown()
    }

    @Test("a timeout ends the hold, also one that began in started", .proves("ask-13"))
    func timeout() async throws {
        let ask = try asking()
        let actor = try world.system.spawn { [journal] in Puppet(journal, starting: ask) }
        actor.send(.note("waiting"))
        world.settle()
        #expect(journal.entries == [])
        world.advance(by: .seconds(5))
        #expect(journal.entries == ["timeout", "waiting"])
        await world.shutdown()
    }

    @Test("the answers of one handler wait for the last, and a cancelled ask holds nothing", .proves("ask-13"))
    func several() async throws {
        let actor = try asker()
        let ask = try asking()
        let cancelled = try asking(cancels: true)
        actor.act { context in for act in [ask, ask, cancelled] { try act(context) } }
        actor.send(.note("waiting"))
        world.settle()
        let open = replies.entries.filter(\.isAwaited)
        open[1](2)
        world.settle()
        #expect(journal.entries == [])
        open[0](1)
        world.settle()
        #expect(journal.entries == ["2", "1", "waiting"])
        await world.shutdown()
    }

    @Test("an ask that is cancelled after its answer does not end the next hold", .proves("ask-13"))
    func cancelledAfterAnswer() async throws {
        let actor = try asker()
        let ask = try asking()
        actor.act { [journal] context in
            // An ask of the actor itself fails at once, so its answer is on its way.
            let answered = context.ask(context.myself, holdingMailbox: true, { .keep($0) }, { _ in .note("cancelled") })
            context.cancel(answered)
            try ask(context)
            journal.note("asked")
        }
        actor.send(.note("waiting"))
        world.settle()
        #expect(journal.entries == ["asked"])
        replies.entries[0](1)
        world.settle()
        #expect(journal.entries == ["asked", "1", "waiting"])
        await world.shutdown()
    }

    @Test("a restart ends the hold, and the late answer does not end the next one", .proves("ask-13"))
    func restart() async throws {
        let actor = try asker(SpawnOptions(restart: .permanent, onStop: .cancelHandler))
        let ask = try asking()
        for message in [Puppet.Message.act(ask), .note("first"), .act(ask), .note("second")] { actor.send(message) }
        world.settle()
        actor.stop()
        world.settle()
        replies.entries[0](1)
        world.settle()
        #expect(journal.entries == ["first"])
        replies.entries[1](2)
        world.settle()
        #expect(journal.entries == ["first", "2", "second"])
        await world.shutdown()
    }

    @Test("a fast stop during the hold makes dead letters of the waiting messages alone", .proves("ask-13"))
    func stop() async throws {
        let actor = try asker(.cancelling)
        actor.act(try asking())
        actor.send(.note("lost"))
        world.settle()
        actor.stop()
        world.settle()
        replies.entries[0](1)
        world.settle()
        #expect(journal.entries == [])
        #expect(world.system.deadLetterCount == 1)
        await world.shutdown()
    }
}
