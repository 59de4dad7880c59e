import ConclaveTestSupport
import Synchronization
import Testing

@testable import Conclave

/// Keyed actors that end by themselves while their parent lets them finish their mail.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedLastMailTests {
    private let world = SteppedWorld()
    private let journal = Journal<String>()

    @Test("a shutdown delivers the mail behind a key's own end", .proves("key-2"), arguments: [false, true])
    func ownEnd(fails: Bool) async throws {
        let system = ActorSystem("keyed", failureOutput: .none)
        let gate = AsyncGate()
        // The keys get no time to catch up, so they find their parent ending.
        let actors = try system.spawn(options: SpawnOptions(onStop: .cancelHandler)) { [journal] in
            KeyedActors(idleTime: .seconds(600)) { (key: Int) in Closer(key, fails, gate, journal) }
        }

        for number in 0..<9 { actors.send(number, to: 0) }
        actors.send(1, to: 1)
        _ = try await actors.keys(timeout: .seconds(45))
        await system.shutdown()
        #expect(journal.entries == (0..<9).map { "\($0)" })
        #expect(system.deadLetterCount == 0)
        await world.shutdown()
    }

    /// Notes `+` at its start and `-` at its end. Its messages await.
    private struct Occupant: AsyncBehavior {
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<AsyncPuppet.Message>) { journal.note("+") }

        mutating func receive(
            _ message: consuming AsyncPuppet.Message,
            _ context: borrowing Context<AsyncPuppet.Message>
        ) async throws {
            switch consume message {
            case .act(let act): try await act(context)
            case .count(let reply): reply(1)
            case .fail, .hold: break
            }
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<AsyncPuppet.Message>) {
            journal.note("-")
        }
    }

    private func occupants(limit: Int) throws -> ActorRef<KeyedMessage<Int, AsyncPuppet.Message>> {
        try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(600), limit: limit) { (_: Int) in
                Occupant(journal: journal)
            }
        }
    }

    @Test("keys that finish their mail stay within the limit", .proves("key-8", "stop-8"))
    func withinLimit() async throws {
        let actors = try occupants(limit: 4)
        let handled = Counter()
        let work: AsyncPuppet.Act = { context in
            try await context.sleep(for: .milliseconds(10))
            handled.up()
        }
        for key in 0..<200 { actors.send(.act(work), to: key) }
        actors.stop()
        for _ in 0..<100 { world.advance(by: .milliseconds(10)) }
        var running = 0
        var most = 0
        for entry in journal.entries {
            running += entry == "+" ? 1 : -1
            most = max(most, running)
        }
        #expect(most == 4 && running == 0 && handled.value == 200)
        await world.shutdown()
    }

    @Test("a key that a running one awaits starts beyond the limit during a stop too", .proves("key-8", "stop-8"))
    func awaitedBeyondLimit() async throws {
        let actors = try occupants(limit: 1)
        let results = Journal<String>()
        actors.send(.act { _ in results.note(await askFailure { try await actors.ask(1) { .count($0) } }) }, to: 0)
        world.settle()
        actors.stop()
        world.settle()
        world.advance(by: .milliseconds(100))
        #expect(results.entries == ["answered: 1"])
        await world.shutdown()
    }

    /// Key 0 ends after every third message, but not before key 1 has stopped.
    private struct Closer: AsyncBehavior {
        let key: Int
        let fails: Bool
        let gate: AsyncGate
        let journal: Journal<String>

        init(_ key: Int, _ fails: Bool, _ gate: AsyncGate, _ journal: Journal<String>) {
            self.key = key
            self.fails = fails
            self.gate = gate
            self.journal = journal
        }

        mutating func receive(_ number: consuming Int, _ context: borrowing Context<Int>) async throws {
            let number = number
            guard key == 0 else { return }
            await gate.wait()
            journal.note("\(number)")
            if number % 3 == 0 { if fails { throw Planned() } else { context.stop() } }
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) { if key == 1 { gate.open() } }
    }

    private func puppets(starting: @escaping Puppet.Act = { _ in }) throws -> ActorRef<
        KeyedMessage<Int, Puppet.Message>
    > {
        try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in
                Puppet(journal, starting: starting)
            }
        }
    }

    @Test("an actor that sends to itself and ends cannot keep its parent from stopping")
    func endlessSelfSends() async throws {
        let actors = try puppets()
        @Sendable func again() -> Puppet.Message {
            .act { context in
                context.myself.send(again())
                context.stop()
            }
        }
        actors.send(again(), to: 0)
        actors.send(.note("mail"), to: 0)
        actors.stop()
        world.settle()
        #expect(journal.entries == ["mail"])
        #expect(world.system.deadLetterCount == 1)
        await world.shutdown()
    }

    @Test("a message that an actor sends itself in its last stop starts no new actor")
    func laterMail() async throws {
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in
                Puppet(journal, starting: { _ in journal.note("start") }, stopping: { $1.myself.send(.note("later")) })
            }
        }
        actors.send(.act { _ in }, to: 0)
        actors.stop()
        world.settle()
        #expect(journal.entries == ["start"])
        await world.shutdown()
    }

    @Test("a key that first fails to start in a stop is tried once more", .proves("key-11"), arguments: [1, 2])
    func failedStarts(failures: Int) async throws {
        let starts = Counter()
        let actors = try puppets { _ in
            starts.up()
            if starts.value <= failures { throw Planned() }
        }
        for number in 0..<3 { actors.send(.note("\(number)"), to: 0) }
        actors.stop()
        world.settle()
        #expect(starts.value == 2 && journal.entries == (failures == 1 ? ["0", "1", "2"] : []))
        #expect(world.system.deadLetterCount == (failures == 1 ? 0 : 3))
        await world.shutdown()
    }

    @Test("run throws if a key cannot start for its mail", .proves("key-11"))
    func lostAtShutdown() async throws {
        let system = ActorSystem("keyed", failureOutput: .none)
        let actors = try system.spawn { KeyedActors(idleTime: .seconds(600)) { (_: Int) -> Puppet in throw Planned() } }
        for _ in 0..<3 { actors.send(.note("lost"), to: 0) }
        let run = Task { try await system.run() }
        run.cancel()
        let loss = await #expect(throws: IncompleteShutdown.self) { try await run.value }
        #expect(loss?.droppedMessages == 3)
        await world.shutdown()
    }

    @Test("no successor starts in the time that a shutdown keeps for the hooks", .proves("key-2"))
    func whileHurrying() async throws {
        let actors = try puppets { [journal] _ in journal.note("start") }
        actors.send(.act { $0.stop() }, to: 0)
        actors.send(.note("lost"), to: 0)
        world.system.endReport.isHurrying.store(true, ordering: .relaxed)
        world.settle()
        actors.stop()
        world.settle()
        #expect(journal.entries == ["start"] && world.system.deadLetterCount == 1)
        await world.shutdown()
    }

    private struct Sleeper: AsyncBehavior {
        let journal: Journal<String>

        mutating func receive(_ number: consuming Int, _ context: borrowing Context<Int>) async throws {
            journal.note("mail")
            try await context.sleep(for: .seconds(3600))
        }
    }

    @Test("an actor that misses its shutdown timeout gets no successor", .proves("key-2"))
    func timedOut() async throws {
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(600)) { (_: Int) in Sleeper(journal: journal) }
        }
        for number in 0..<3 { actors.send(number, to: 0) }
        actors.stop()
        for _ in 0..<30 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["mail"])
        #expect(world.system.deadLetterCount == 2)
        await world.shutdown()
    }
}
