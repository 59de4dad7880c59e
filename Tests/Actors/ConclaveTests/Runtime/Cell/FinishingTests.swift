@testable import Conclave
import ConclaveTestSupport
import Testing

/// A stop lets an actor finish its work, with default options.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct FinishingTests {
    static let mailboxes = [Mailbox.unbounded, .bounded(100, overflow: .suspendSender)]

    private struct Keeper: Behavior {
        let replies: Journal<Reply<Int>>

        func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) { replies.note(reply) }
    }

    /// Sleeps for as many seconds as a message says.
    private struct Sleeper: AsyncBehavior {
        let journal: Journal<String>
        var startTime = 0

        func started(_ context: borrowing Context<Int>) async {
            // Like a stream, it ends without an error when it is cancelled.
            if startTime > 0 { try? await context.sleep(for: .seconds(startTime)) }
        }

        func receive(_ seconds: consuming Int, _ context: borrowing Context<Int>) async throws {
            let seconds = seconds
            try await context.sleep(for: .seconds(seconds))
            journal.note("slept \(seconds)")
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) { journal.note("\(reason)") }
    }

    private let world = SteppedWorld()
    private let journal = Journal<String>()
    private let warnings = Journal<String>()
    private let replies = Journal<Reply<Int>>()

    init() { world.system.onLog(from: .warning) { [warnings] in warnings.note($0.text) } }

    private func spawn(_ options: SpawnOptions = SpawnOptions()) throws -> ActorRef<Puppet.Message> {
        try world.system.spawn("it", options: options) {
            Puppet(journal, stopping: { reason, _ in journal.note("\(reason)") })
        }
    }

    /// An action that asks an actor which answers only when the test says so.
    private func asking(then next: Puppet.Message = .note("answered")) throws -> Puppet.Act {
        let keeper = try world.system.spawn { Keeper(replies: replies) }
        return { $0.ask(keeper, timeout: .seconds(600), { $0 }, { _ in next }) }
    }

    private func run(seconds: Double) {
        world.settle()
        for _ in 0..<Int(seconds * 10) { world.advance(by: .milliseconds(100)) }
    }

    private func answer(_ index: Int = 0) {
        replies.entries[index](1)
        world.settle()
    }

    // MARK: Mail

    @Test("a stop follows the waiting mail, and refuses later mail", .proves("stop-8"), arguments: mailboxes, 0..<2)
    func mail(_ mailbox: Mailbox, way: Int) async throws {
        let actor = try spawn(SpawnOptions(mailbox: mailbox))
        for text in ["1", "2"] { actor.send(.note(text)) }
        if way == 0 { actor.stop() } else { world.system.stop(actor) }
        world.settle()
        actor.send(.note("late"))
        #expect(journal.entries == ["1", "2", "shutdown"])
        #expect(world.system.deadLetterCount == 1)
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("context.stop runs batchEnded first, unless the handler fails", .proves("shape-9"), arguments: [false, true])
    func flush(fails: Bool) async throws {
        let actor = try world.system.spawn { Puppet(journal, batchEnding: { _ in journal.note("flushed") }) }
        actor.send(.note("line"))
        actor.act { context in
            context.stop()
            if fails { throw Planned() }
        }
        actor.send(.note("never"))
        world.settle()
        #expect(journal.entries == (fails ? ["line"] : ["line", "flushed"]))
        await world.shutdown()
    }

    @Test("children finish what their parent has sent in its last messages", .proves("stop-8"))
    func children() async throws {
        let parent = try spawn()
        parent.act { try $0.spawn { Sleeper(journal: journal) }.send(4) }
        parent.act { try $0.spawn { Puppet(journal) }.send(.note("younger")) }
        parent.stop()
        run(seconds: 4)
        #expect(journal.entries == ["younger", "slept 4", "shutdown", "shutdown"])
        await world.shutdown()
    }

    // MARK: Results

    @Test("a stop waits for a chain of asks, and refuses new mail meanwhile", .proves("stop-19"), arguments: mailboxes)
    func asks(_ mailbox: Mailbox) async throws {
        let actor = try spawn(SpawnOptions(mailbox: mailbox))
        actor.act(try asking(then: .act(try asking())))
        actor.act { $0.every(.milliseconds(100)) { .note("tick") } }
        actor.stop()
        world.settle()
        actor.send(.note("late"))
        run(seconds: 1)
        #expect(world.system.deadLetterCount == 1)
        answer()
        answer(1)
        #expect(journal.entries == ["answered", "shutdown"])
        #expect(warnings.entries.allSatisfy { !$0.contains("cancelled") })
        await world.shutdown()
    }

    @Test("a stop waits for background work", .proves("stop-19"))
    func work() async throws {
        let gate = AsyncGate()
        let actor = try spawn()
        actor.act { $0.run({ await gate.wait() }, then: { _ in .note("result") }) }
        actor.stop()
        world.settle()
        #expect(journal.entries == [])
        world.scheduler.release()
        gate.open()
        #expect(await journal.first(2) == ["result", "shutdown"])
        await world.shutdown()
    }

    @Test("results get one shutdown time, and the line names subscribe", .proves("stop-19"))
    func endlessWork() async throws {
        let actor = try spawn()
        actor.act(try asking())
        actor.act { $0.run({ try await untilCancelled() }, then: { _ in .note("result") }) }
        actor.stop()
        run(seconds: 4.9)
        #expect(journal.entries == [])
        run(seconds: 0.1)
        #expect(journal.entries == ["shutdown"])
        let line = try #require(warnings.entries.first)
        #expect(line.contains("/it cancelled open asks and work of context.run") && line.contains("context.subscribe"))
        await world.shutdown()
    }

    @Test("results that keep arriving get more time", .proves("stop-19"))
    func progress() async throws {
        let actor = try spawn()
        for _ in 0..<3 { actor.act(try asking()) }
        actor.stop()
        for index in 0..<3 {
            run(seconds: 4)
            answer(index)
        }
        #expect(journal.entries == ["answered", "answered", "answered", "shutdown"])
        await world.shutdown()
    }

    @Test("what a result unstashes is received before the end", .proves("stop-19"), arguments: mailboxes)
    func stash(_ mailbox: Mailbox) async throws {
        let actor = try spawn(SpawnOptions(mailbox: mailbox))
        actor.act(try asking(then: .act { $0.unstash() }))
        for text in ["1", "2"] { actor.act { try $0.stash(.note(text)) } }
        actor.stop()
        world.settle()
        answer()
        #expect(journal.entries == ["1", "2", "shutdown"])
        await world.shutdown()
    }

    @Test("the exit of a linked actor with shutdown waits for results too", .proves("stop-19"))
    func link() async throws {
        let partner = try world.system.spawn { Puppet() }
        let actor = try spawn()
        actor.act(try asking())
        actor.act { $0.link(partner) }
        world.settle()
        partner.stop()
        world.settle()
        answer()
        #expect(journal.entries == ["answered", "shutdown"])
        await world.shutdown()
    }

    // MARK: Restarts

    @Test("a permanent actor gets later mail after its restart, in order", .proves("stop-8"), arguments: mailboxes)
    func permanent(_ mailbox: Mailbox) async throws {
        let actor = try spawn(SpawnOptions(restart: .permanent, mailbox: mailbox))
        actor.act(try asking())
        actor.stop()
        actor.send(.note("1"))
        world.settle()
        actor.stop()
        actor.send(.note("2"))
        world.settle()
        answer()
        #expect(journal.entries == ["answered", "shutdown", "1", "shutdown", "2"])
        await world.shutdown()
    }

    @Test("stops without mail between them restart a permanent actor once", .proves("stop-18"))
    func repeated() async throws {
        let actor = try spawn(.permanent)
        actor.send(.note("1"))
        for _ in 0..<20_000 { actor.stop() }
        world.settle()
        #expect(journal.entries == ["1", "shutdown"])
        #expect(!actor.cell.isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test("the parent's stop covers the mail behind a permanent actor's stop", .proves("stop-8"), arguments: 0..<2)
    func superseded(way: Int) async throws {
        let actor = try spawn(.permanent)
        actor.act(try asking())
        actor.stop()
        actor.send(.note("1"))
        if way == 0 { world.settle() }
        world.system.stop(actor)
        world.settle()
        answer()
        #expect(journal.entries == ["1", "answered", "shutdown"])
        await world.shutdown()
    }

    @Test("after stop, a failed actor restarts only to shorten its mail", .proves("stop-18"), arguments: mailboxes)
    func failure(_ mailbox: Mailbox) async throws {
        let actor = try spawn(SpawnOptions(restart: .transient, mailbox: mailbox))
        let fail = Puppet.Message.act { _ in throw Planned() }
        for message in [fail, .note("1"), fail] { actor.send(message) }
        actor.stop()
        actor.send(.note("late"))
        world.settle()
        #expect(journal.entries == ["failed(Planned())", "1", "failed(Planned())"])
        #expect(actor.cell.isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test("after stop, starts that keep failing end the actor after its time", .proves("stop-18"))
    func failingStarts() async throws {
        let starts = Counter()
        let backoff = RestartBackoff(.seconds(1), upTo: .seconds(1))
        let options = SpawnOptions(restart: .transient, backoff: backoff, restartsWithoutLimit: true)
        let actor = try world.system.spawn(options: options) {
            starts.up()
            if starts.value > 1 { throw Planned() }
            return Puppet()
        }
        for _ in 0..<2 { actor.act { _ in throw Planned() } }
        actor.stop()
        run(seconds: 4.9)
        #expect(!actor.cell.isKnownToHaveEnded)
        run(seconds: 0.1)
        #expect(actor.cell.isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test("in a group's restart, a member finishes its handler and keeps its mail", .proves("stop-20"))
    func group() async throws {
        let (_, members) = try world.system.spawnSupervisor(strategy: .oneForAll) { context in
            (try context.spawn { Puppet() }, try context.spawn { Sleeper(journal: journal) })
        }
        for seconds in [2, 1] { members.1.send(seconds) }
        world.settle()
        members.0.act { _ in throw Planned() }
        run(seconds: 3)
        #expect(journal.entries == ["slept 2", "shutdown", "slept 1"])
        await world.shutdown()
    }

    @Test("a handler that awaits a member or parent that is down is cancelled", .proves("stop-20"), arguments: 0..<2)
    func awaitsFailedActor(way: Int) async throws {
        let waiters = Journal<ActorRef<AsyncPuppet.Message>>()
        let spawnWaiter: Puppet.Act = { waiters.note(try $0.spawn { AsyncPuppet() }) }
        let (_, fragile) = try world.system.spawnSupervisor(strategy: .restForOne) { context in
            let fragile = try context.spawn { Puppet(starting: way == 0 ? spawnWaiter : { @Sendable _ in }) }
            if way == 1 { waiters.note(try context.spawn { AsyncPuppet() }) }
            return fragile
        }
        waiters.entries[0].act { _ in
            fragile.act { _ in throw Planned() }
            journal.note(await askFailure { try await fragile.ask(timeout: .seconds(60)) { .count($0) } })
        }
        world.settle()
        #expect(journal.entries == ["CancellationError"])
        await world.shutdown()
    }

    @Test("an open ask or a wait for room does not delay a failed parent", .proves("stop-20"), arguments: 0..<3)
    func needsFailedParent(way: Int) async throws {
        let parent = try spawn(SpawnOptions(restart: .permanent, mailbox: .bounded(1, overflow: .suspendSender)))
        parent.act { context in
            if way < 2 {
                let child = try context.spawn { Puppet() }
                child.act { $0.ask(parent, holdingMailbox: way == 1, { .count($0) }, { _ in .note("answered") }) }
            } else {
                try context.spawn { AsyncPuppet() }.act { _ in
                    for _ in 0..<2 { try await parent.sendWhenRoom(.act { _ in }) }
                }
            }
            throw Planned()
        }
        run(seconds: 0.5)
        #expect(world.system.counts.restarts == 1)
        await world.shutdown()
    }

    @Test(
        "late mail neither displaces accepted mail nor fails the actor",
        arguments: [Mailbox.Overflow.dropOldest, .fail]
    )
    func overflow(_ rule: Mailbox.Overflow) async throws {
        let actor = try spawn(SpawnOptions(mailbox: .bounded(1, overflow: rule)))
        actor.send(.note("accepted"))
        actor.stop()
        actor.send(.note("late"))
        world.settle()
        #expect(journal.entries == ["accepted", "shutdown"])
        await world.shutdown()
    }

    @Test("context.stop still flushes if the parent's stop arrives in its handler", .proves("shape-9"))
    func flushBesideOrder() async throws {
        let actor = try world.system.spawn { AsyncPuppet(journal) }
        actor.act { context in
            context.stop()
            try await context.sleep(for: .seconds(1))
        }
        world.settle()
        world.system.stop(actor)
        run(seconds: 1)
        #expect(journal.entries == ["batch", "normal"])
        await world.shutdown()
    }

    @Test("a parent that stops its children refuses their asks at once", .proves("stop-19"), arguments: mailboxes)
    func askOfParent(_ mailbox: Mailbox) async throws {
        let parent = try spawn(SpawnOptions(mailbox: mailbox))
        parent.act { context in
            try context.spawn { AsyncPuppet() }.act { context in
                try await context.sleep(for: .seconds(1))
                journal.note(await askFailure { try await parent.ask { .count($0) } })
            }
        }
        parent.stop()
        run(seconds: 1)
        #expect(journal.entries == ["noProcess", "shutdown"])
        await world.shutdown()
    }

    // MARK: Time limits

    @Test("an overdue handler is cancelled, and stopping still runs", .proves("shape-6"), arguments: 0..<2)
    func overdue(way: Int) async throws {
        let actor = try world.system.spawn("it") { Sleeper(journal: journal) }
        for seconds in [4, 4, 60, 1] { actor.send(seconds) }
        if way == 0 { actor.stop() } else { world.system.stop(actor) }
        run(seconds: 12.9)
        #expect(journal.entries == ["slept 4", "slept 4"])
        run(seconds: 0.7)
        #expect(journal.entries.last == "shutdown")
        #expect(warnings.entries.count == 2 && warnings.entries[0].contains("/it cancelled a handler"))
        await world.shutdown()
    }

    @Test("without a shutdown time, a stop cancels no handler", .proves("stop-8"))
    func unlimited() async throws {
        let actor = try world.system.spawn(options: SpawnOptions(shutdown: .infinite)) { Sleeper(journal: journal) }
        actor.send(8)
        actor.stop()
        run(seconds: 8)
        #expect(journal.entries == ["slept 8", "shutdown"])
        await world.shutdown()
    }

    @Test("started finishes, and stopping does not follow a cancelled one", .proves("shape-11"), arguments: [3, 60])
    func start(seconds: Int) async throws {
        let actor = try world.system.spawn { Sleeper(journal: journal, startTime: seconds) }
        actor.stop()
        run(seconds: 5)
        #expect(journal.entries == (seconds == 3 ? ["shutdown"] : []))
        #expect(actor.cell.isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test("the endless waits of siblings use up their time together", .proves("stop-2"))
    func together() async throws {
        let ask = try asking()
        let (supervisor, _) = try world.system.spawnSupervisor { context in
            for _ in 0..<10 {
                try context.spawn { Sleeper(journal: journal) }.send(600)
                try context.spawn { Puppet() }.act(ask)
            }
        }
        run(seconds: 20)
        supervisor.stop()
        run(seconds: 4.9)
        #expect(journal.entries == [])
        run(seconds: 0.1)
        #expect(supervisor.cell.isKnownToHaveEnded)
        await world.shutdown()
    }
}
