import Conclave
import ConclaveTestSupport
import Testing

/// Messages that `started` sends to its own actor (OTP's `handle_continue`).
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct FirstMessageTests {
    @Test(
        "messages that started sends to its own actor come before waiting messages",
        .proves("start-2"),
        arguments: [Mailbox.unbounded, .bounded(10, overflow: .dropNewest)]
    )
    func afterRestart(mailbox: Mailbox) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn(options: SpawnOptions(restart: .permanent, mailbox: mailbox)) {
            Puppet(
                journal,
                starting: { context in
                    context.myself.send(.note("connect"))
                    context.myself.send(.note("greet"))
                }
            )
        }
        world.settle()
        actor.act { _ in throw Planned() }
        for number in 1...3 { actor.send(.note("\(number)")) }
        world.settle()
        #expect(journal.entries == ["connect", "greet", "connect", "greet", "1", "2", "3"])
        await world.shutdown()
    }

    @Test("an actor that connects in its first message recovers while messages wait", .proves("start-2"))
    func connects() async throws {
        struct Link: Behavior {
            enum Message { case connect, use(Reply<Int>), fail }
            var isConnected = false
            mutating func started(_ context: borrowing Context<Message>) { context.myself.send(.connect) }
            mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
                switch consume message {
                case .connect: isConnected = true
                case .use(let reply): if isConnected { reply(1) } else { throw Planned() }
                case .fail: throw Planned()
                }
            }
        }
        let system = ActorSystem("link")
        let link = try system.spawn(options: .permanent) { Link() }
        link.send(.fail)
        await withTaskGroup(of: String.self) { group in
            for _ in 0..<100 { group.addTask { await askFailure { try await link.ask { .use($0) } } } }
            for await outcome in group { #expect(outcome == "answered: 1") }
        }
        #expect(system.counts.restarts == 1)
        await system.shutdown()
    }

    @Test("messages that a failed start sent to its own actor become dead letters")
    func failedStart() async throws {
        let system = ActorSystem("failed")
        #expect(throws: Planned.self) {
            try system.spawn {
                Puppet(starting: { context in
                    for _ in 0..<3 { context.myself.send(.note("never")) }
                    throw Planned()
                })
            }
        }
        await system.shutdown()
        #expect(system.counts.deadLetters == 3)
    }

    @Test("started can send its own bounded actor as many messages as its capacity")
    func bounded() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let options = SpawnOptions(mailbox: .bounded(2, overflow: .dropNewest))
        try world.system.spawn(options: options) {
            Puppet(journal, starting: { context in for number in 1...9 { context.myself.send(.note("\(number)")) } })
        }
        world.settle()
        // Two that `started` sent, and two that fit in the mailbox.
        #expect(journal.entries == ["1", "2", "3", "4"])
        #expect(world.system.counts.overflows == 5)
        await world.shutdown()
    }
}
