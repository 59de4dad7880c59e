import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StashTests {
    /// Stashes messages until it is opened.
    private struct Gate: Behavior {
        enum Message: Sendable { case word(String), open, openTwice, fail, count(Reply<Int>) }
        let journal: Journal<String>
        var limit = 1000
        var isOpen = false

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch consume message {
            case .word(let word):
                if isOpen { journal.note(word) } else { try context.stash(.word(word), limit: limit) }
            case .open:
                isOpen = true
                context.unstash()
            case .openTwice:
                isOpen = true
                context.unstash()
                context.unstash()
            case .fail: throw Planned()
            case .count(let reply): reply(context.stashCount)
            }
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
            journal.note("\(reason)")
        }
    }

    private func gate(
        _ options: SpawnOptions = SpawnOptions(),
        limit: Int = 1000
    ) throws -> (SteppedWorld, Journal<String>, ActorRef<Gate.Message>) {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn(options: options) { Gate(journal: journal, limit: limit) }
        return (world, journal, actor)
    }

    @Test(
        "stashed messages are received in order, before those in the mailbox",
        .proves("timer-5"),
        arguments: [true, false]
    )
    func order(bounded: Bool) async throws {
        let mailbox: Mailbox = bounded ? .bounded(100, overflow: .rejectNewest) : .unbounded
        let (world, journal, actor) = try gate(SpawnOptions(mailbox: mailbox))
        for word in ["1", "2", "3"] { actor.send(.word(word)) }
        actor.send(.open)
        for word in ["4", "5"] { actor.send(.word(word)) }
        world.settle()
        #expect(journal.entries == ["1", "2", "3", "4", "5"])
        actor.send(.open)  // nothing is stashed
        actor.send(.word("6"))
        world.settle()
        #expect(journal.entries.last == "6")
        await world.shutdown()
    }

    @Test("unstashFirst receives one message and keeps the order, also across a restart", .proves("timer-5"))
    func first() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn(options: .permanent) { Puppet(journal) }
        actor.act { context in
            context.unstashFirst()  // nothing is stashed
            for word in ["1", "2", "3", "4", "5"] { try context.stash(.note(word)) }
        }
        for count in [1, 2] {
            actor.send(.note("-"))
            actor.act { context in for _ in 0..<count { context.unstashFirst() } }
        }
        actor.send(.note("-"))
        actor.act { context in
            context.unstashFirst()
            throw Planned()
        }
        world.settle()
        #expect(journal.entries == ["-", "1", "-", "2", "3", "-", "4", "5"])
        await world.shutdown()
    }

    @Test("stashed messages are received once, even if no other message follows", .proves("timer-5"))
    func alone() async throws {
        let (world, journal, actor) = try gate()
        for word in ["1", "2"] { actor.send(.word(word)) }
        world.settle()
        actor.send(.openTwice)
        world.settle()
        #expect(journal.entries == ["1", "2"])
        #expect(world.system.deadLetterCount == 0)
        await world.shutdown()
    }

    @Test("the stash has no limit by default", .proves("timer-5"))
    func unlimited() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        try world.system.spawn { Puppet(journal) }.act { context in
            for number in 0..<5000 { try context.stash(.note("\(number)")) }
            context.unstash()
        }
        world.settle()
        #expect(journal.entries == (0..<5000).map { "\($0)" })
        await world.shutdown()
    }

    @Test("a message beyond the stash's limit fails the actor, and its ask", .proves("timer-5", "restart-1"))
    func refusedAsk() async throws {
        struct Plain: Behavior {
            func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) throws {
                try context.stash(reply, limit: 0)
            }
        }
        struct Awaiting: AsyncBehavior {
            func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) async throws {
                await Task.yield()
                try context.stash(reply, limit: 0)
            }
        }
        let system = ActorSystem("stash", failureOutput: .none)
        for actor in [try system.spawn { Plain() }, try system.spawn { Awaiting() }] {
            let failure = await askFailure { try await actor.ask(timeout: .seconds(45)) { $0 } }
            #expect(failure == "stopped(failed(\(StashFull(limit: 0))))")
        }
        await system.shutdown()
    }

    @Test("a handler can catch StashFull", .proves("timer-5"))
    func caught() async throws {
        let world = SteppedWorld()
        let errors = Journal<StashFull>()
        try world.system.spawn { Puppet() }.act { context in
            do throws(StashFull) { try context.stash(.note("excess"), limit: 0) } catch { errors.note(error) }
        }
        world.settle()
        #expect(errors.entries == [StashFull(limit: 0)])
        #expect(world.system.deadLetterCount == 0)
        #expect(world.system.counts.failures == 0)
        await world.shutdown()
    }

    @Test("unstash releases only what is stashed at the call", .proves("timer-5"), arguments: [false, true])
    func stashedLater(singly: Bool) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { context in
            for word in ["1", "2"] { try context.stash(.note(word), limit: 2) }
            if singly { for _ in 0..<3 { context.unstashFirst() } } else { context.unstash() }
            try context.stash(.note("3"), limit: 2)
        }
        actor.send(.note("-"))
        actor.act { $0.unstash() }
        world.settle()
        #expect(journal.entries == ["1", "2", "-", "3"])
        await world.shutdown()
    }

    @Test("a restart keeps the order of released and stashed messages", .proves("timer-6"))
    func restartAfterRelease() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        try world.system.spawn(options: .permanent) { Puppet(journal) }.act { context in
            for message in [Puppet.Message.note("1"), .act { _ in throw Planned() }, .note("2")] {
                try context.stash(message)
            }
            context.unstash()
            try context.stash(.note("3"))
        }
        world.settle()
        #expect(journal.entries == ["1", "2", "3"])
        await world.shutdown()
    }

    @Test("clearStash returns the stashed messages, which are not received again", .proves("timer-5"))
    func clear() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        try world.system.spawn { Puppet(journal) }.act { context in
            for word in ["1", "2"] { try context.stash(.note(word)) }
            for case .note(let word) in context.clearStash() { journal.note("cleared \(word)") }
            try context.stash(.note("3"), limit: 1)
            context.unstash()
        }
        world.settle()
        #expect(journal.entries == ["cleared 1", "cleared 2", "3"])
        await world.shutdown()
    }

    @Test("stashed messages survive a restart, in order and before the mailbox", .proves("timer-6"))
    func restart() async throws {
        let (world, journal, actor) = try gate(.permanent)
        for word in ["1", "2"] { actor.send(.word(word)) }
        actor.send(.fail)
        actor.send(.word("3"))
        actor.send(.open)
        world.settle()
        #expect(journal.entries == ["failed(Planned())", "1", "2", "3"])
        await world.shutdown()
    }

    @Test("stashed messages become dead letters when the actor ends, and their asks fail", .proves("timer-6"))
    func end() async throws {
        let (world, journal, actor) = try gate()
        for word in ["1", "2"] { actor.send(.word(word)) }
        world.settle()
        actor.stop()
        actor.send(.word("3"))
        world.settle()
        #expect(journal.entries == ["shutdown"])
        #expect(world.system.deadLetterCount == 3)
        await world.shutdown()
    }
}

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct BecomingTests {
    private enum Door: Sendable { case open, close, ring(String), fail, remove }

    @Test("Becoming can change its function with each message; a restart resets it", .proves("timer-7"))
    func becomes() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        @Sendable func closed(_ message: consuming Door, _ context: borrowing Context<Door>) throws
            -> Becoming<Door>.Next
        {
            switch consume message {
            case .open: return .become(opened(times: 1))
            case .ring(let who): journal.note("\(who) waits")
            case .fail: throw Planned()
            case .close, .remove: break
            }
            return .same
        }
        @Sendable func opened(times: Int) -> Becoming<Door>.Handler {
            { message, _ in
                switch consume message {
                case .open: return .become(opened(times: times + 1))
                case .close: return .become(closed)
                case .ring(let who): journal.note("\(who) enters a door opened \(times) times")
                case .fail: throw Planned()
                case .remove: return .stop
                }
                return .same
            }
        }
        let door = try world.system.spawn(options: .permanent) { Becoming(closed) }
        for message in [
            Door.ring("a"), .open, .open, .ring("b"), .fail, .ring("c"), .open, .ring("d"), .close, .ring("e"),
        ] {
            door.send(message)
        }
        world.settle()
        #expect(
            journal.entries == [
                "a waits", "b enters a door opened 2 times", "c waits", "d enters a door opened 1 times", "e waits",
            ]
        )
        door.send(.open)
        door.send(.remove)
        world.settle()
        await world.shutdown()
    }
}
