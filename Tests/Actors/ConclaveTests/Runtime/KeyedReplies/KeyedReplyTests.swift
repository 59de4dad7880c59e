import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// The ways in which a `Reply` reaches a keyed actor, and what long asks cost the other keys.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedReplyTests {
    private typealias Keyed = ActorRef<KeyedMessage<Int, Puppet.Message>>

    private let world = SteppedWorld()
    private let journal = Journal<String>()

    private func spawn(limit: Int = .max) throws -> Keyed {
        try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10), limit: limit) { (key: Int) in
                Puppet(journal, stopping: { _, _ in journal.note("-\(key)") })
            }
        }
    }

    /// The ask times out after 55 s.
    private func ask<Message>(
        _ target: ActorRef<Message>,
        _ request: @escaping @Sendable (Reply<Int>) -> sending Message
    )
        throws
    {
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            context.ask(target, timeout: .seconds(55), request) { .note(describe($0)) }
        }
        world.settle()
    }

    /// Returns the token of an ask of an actor without a key.
    private func looseReply() throws -> Reply<Int> {
        let stored = Journal<Reply<Int>>()
        try ask(world.system.spawn { Puppet() }) { reply in .act { _ in stored.note(reply) } }
        return stored.entries[0]
    }

    private func pass(seconds: Int) {
        world.settle()
        for _ in 0..<seconds * 10 { world.advance(by: .milliseconds(100)) }
    }

    /// No key stops before the ask times out, and all do afterwards.
    private func expectKept(_ keys: Int..., sourceLocation: SourceLocation = #_sourceLocation) async {
        pass(seconds: 50)
        #expect(journal.entries == [], sourceLocation: sourceLocation)
        pass(seconds: 30)
        #expect(journal.entries.sorted() == keys.map { "-\($0)" } + ["timeout"], sourceLocation: sourceLocation)
        await world.shutdown()
    }

    @Test("a Reply that a task brings keeps its key running", .proves("key-3"), arguments: [false, true])
    func throughTask(isAskOlder: Bool) async throws {
        let older = isAskOlder ? try looseReply() : nil
        let keyed = try spawn()
        let reply = try older ?? looseReply()
        await Task.detached { keyed.send(.keep(reply), to: 0) }.value
        await expectKept(0)
    }

    @Test("a Reply that background work returns keeps its key running")
    func throughWork() async throws {
        let keyed = try spawn()
        let channel = Channel<Reply<Int>>(capacity: 1)
        keyed.send(.act { $0.run(channel.receive) { (try? $0.get()).map { .keep($0) } ?? .note("lost") } }, to: 0)
        world.settle()
        let reply = try looseReply()
        let ready = world.scheduler.becameReady.count
        try await channel.send(reply)
        _ = await world.scheduler.becameReady.first(ready + 1)
        await expectKept(0)
    }

    @Test("a Reply that is the value of another reply keeps its key running", arguments: [false, true])
    func throughReply(isFromKey: Bool) async throws {
        let keyed = try spawn()
        let waiting = Journal<Reply<Reply<Int>>>()
        let other = try world.system.spawn { Puppet() }
        let take: Puppet.Act = { context in
            context.ask(other) { (reply: Reply<Reply<Int>>) in
                .act { _ in waiting.note(reply) }
            } _: {
                (try? $0.get()).map { .keep($0) } ?? .note("lost")
            }
        }
        keyed.send(.act(take), to: 0)
        world.settle()
        if isFromKey {
            try ask(keyed) { reply in .to(1, .act { _ in waiting.entries[0](reply) }) }
            await expectKept(0, 1)
        } else {
            waiting.entries[0](try looseReply())
            await expectKept(0)
        }
    }

    private struct SlowStart: AsyncBehavior {
        let journal: Journal<String>

        func started(_ context: borrowing Context<Int>) async throws { try await context.sleep(for: .seconds(1)) }

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws { throw Planned() }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) {
            if reason.isNormal { journal.note("-0") }
        }
    }

    // The hook may take the Reply from shared memory, and no message follows it.
    @Test("an ask that begins while a restart awaits keeps that key running", .proves("key-3"))
    func duringRestart() async throws {
        let keyed = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in SlowStart(journal: journal) }
        }
        keyed.send(0, to: 0)
        world.settle()
        world.advance(by: .seconds(1))
        let reply = try looseReply()
        await expectKept(0)
        withExtendedLifetime(reply) {}
    }

    @Test("an ask that begins just before a restart keeps that key running", .proves("key-3"))
    func beforeRestart() async throws {
        let actors = Journal<ActorRef<Puppet.Message>>()
        try spawn().send(.act { actors.note($0.myself) }, to: 0)
        world.settle()
        let reply = try looseReply()
        actors.entries[0].kill()
        await expectKept(0)
        withExtendedLifetime(reply) {}
    }

    enum Way: CaseIterable { case send, actor, task, taskAndActor, child }

    @Test("a Reply that one key passes to another keeps that key running", .proves("key-3"), arguments: Way.allCases)
    func betweenKeys(way: Way) async throws {
        let keyed = try spawn()
        let middle = try world.system.spawn { Puppet() }
        let tasks = Journal<Task<Void, Never>>()
        let gate = AsyncGate()
        try ask(keyed) { reply in
            let give: @Sendable () -> Void = { keyed.send(.keep(reply), to: 1) }
            let forward: @Sendable () -> Void = { middle.act { _ in give() } }
            let act: Puppet.Act = { context in
                switch way {
                case .send: give()
                case .actor: forward()
                case .child:
                    try context.spawn { Puppet(starting: { $0.after(.seconds(1), send: .act { _ in give() }) }) }
                case .task, .taskAndActor:
                    let task = Task {
                        await gate.wait()
                        if way == .task { give() } else { forward() }
                    }
                    tasks.note(task)
                }
            }
            return .to(0, .act(act))
        }
        gate.open()
        for task in tasks.entries { await task.value }
        await expectKept(0, 1)
    }

    @Test("a Reply keeps its key running if the task that passed it on has already ended")
    func endedTask() async throws {
        let keyed = try spawn()
        let middle = try world.system.spawn { Puppet() }
        try ask(keyed) { reply in
            let act: Puppet.Act = { _ in
                Self.runShortTask { middle.act { _ in keyed.send(.keep(reply), to: 1) } }
            }
            return .to(0, .act(act))
        }
        await expectKept(0, 1)
    }

    @Test("a Reply keeps its key running if a short task of the ask's closure passed it on", .proves("key-3"))
    func endedTaskOfClosure() async throws {
        let keyed = try spawn()
        let middle = try world.system.spawn { Puppet() }
        try ask(keyed) { reply in
            Self.runShortTask { middle.act { _ in keyed.send(.keep(reply), to: 1) } }
            return .to(0, .act { _ in })
        }
        await expectKept(0, 1)
    }

    /// Returns when the task has ended.
    private static func runShortTask(_ body: @escaping @Sendable () -> Void) {
        let ended = EndSignal()
        let semaphore = ended.semaphore
        Task { [ended = consume ended] in
            body()
            withExtendedLifetime(ended) {}
        }
        semaphore.wait()
    }

    private final class EndSignal: Sendable {
        let semaphore = DispatchSemaphore(value: 0)

        deinit { semaphore.signal() }
    }

    @Test("a Reply that the closure of an ask gives to another key keeps that key running")
    func fromClosure() async throws {
        let keyed = try spawn()
        try ask(keyed) { reply in
            keyed.send(.keep(reply), to: 1)
            return .to(0, .act { _ in })
        }
        await expectKept(0, 1)
    }

    @Test("at the limit, a key can pass its Reply to a new key")
    func delegatedAtLimit() async throws {
        let keyed = try spawn(limit: 1)
        try ask(keyed) { reply in .to(0, .act { _ in keyed.send(.act { _ in reply(7) }, to: 1) }) }
        pass(seconds: 1)
        #expect(!journal.entries.filter { $0.contains("7") }.isEmpty)
        await world.shutdown()
    }

    @Test("at the limit, short asks that overlap do not keep a new key waiting")
    func overlappingAsks() async throws {
        let keyed = try spawn(limit: 2)
        var open = try looseReply()
        for round in 0..<100 {
            let next = try looseReply()
            for key in 0..<2 { keyed.send(.act { _ in }, to: key) }
            if round == 1 { keyed.send(.note("new"), to: 2) }
            world.settle()
            open(0)
            open = next
            world.advance(by: .milliseconds(10))
        }
        #expect(journal.entries.contains("new"))
        await world.shutdown(takingUpTo: .seconds(5), losing: .work)
    }

    @Test("while one key has a long ask, other keys stop as usual and the limit holds", .proves("key-4"))
    func longPoll() async throws {
        let keyed = try spawn(limit: 2)
        try ask(keyed) { .to(0, .keep($0)) }
        for key in 1...3 { keyed.send(.act { _ in }, to: key) }
        pass(seconds: 20)
        #expect(journal.entries == ["-1", "-2", "-3"])
        await world.shutdown(takingUpTo: .seconds(5), losing: .work)
    }

    @Test("an ask that begins after a key's last handler does not keep that key running")
    func laterAsk() async throws {
        let keyed = try spawn()
        keyed.send(.act { _ in }, to: 0)
        world.settle()
        let reply = try looseReply()
        pass(seconds: 20)
        #expect(journal.entries == ["-0"] && reply.isAwaited)
        await world.shutdown(takingUpTo: .seconds(5), losing: .work)
    }

    @Test("an answered ask keeps no key running, although its Reply still exists", .proves("key-3"))
    func answeredAsk() async throws {
        let keyed = try spawn()
        let older = try looseReply()
        let newer = try looseReply()
        keyed.send(.act { _ in }, to: 0)
        older(1)
        pass(seconds: 20)
        #expect(journal.entries == ["1"])
        newer(2)
        pass(seconds: 1)
        #expect(journal.entries == ["1", "2", "-0"])
        withExtendedLifetime((older, newer)) {}
        await world.shutdown()
    }

    @Test("at the limit, all keys that share a Reply continue, and new keys start", .proves("key-8"))
    func sharedAtLimit() async throws {
        let keyed = try spawn(limit: 2)
        let lines = Journal<String>()
        world.system.onLog { lines.note($0.text) }
        let reply = try looseReply()
        for key in 0..<4 {
            keyed.send(.keep(reply), to: key)
            keyed.send(.note("\(key)"), to: key)
        }
        pass(seconds: 1)
        #expect(journal.entries == ["0", "1", "2", "3"])
        #expect(lines.count == 1 && lines.entries[0].contains("start beyond the limit"))
        reply(7)
        keyed.send(.note("4"), to: 4)
        pass(seconds: 1)
        #expect(journal.entries.count { $0.hasPrefix("-") } == 3 && journal.entries.contains("4"))
        await world.shutdown()
    }
}
