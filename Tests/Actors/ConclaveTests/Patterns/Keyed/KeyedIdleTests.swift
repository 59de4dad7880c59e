import Conclave
import ConclaveTestSupport
import Testing

/// Neither an idle stop nor an eviction loses work.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedIdleTests {
    private let world = SteppedWorld()
    private let journal = Journal<String>()
    private let gate = AsyncGate()

    private func pass(seconds: Int) {
        world.settle()
        for _ in 0..<seconds { world.advance(by: .seconds(1)) }
    }

    /// Its actors note their ends as "-key".
    private func puppets(limit: Int = .max, mailbox: Mailbox = .unbounded) throws -> ActorRef<
        KeyedMessage<Int, Puppet.Message>
    > {
        try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10), limit: limit, options: SpawnOptions(mailbox: mailbox)) { (key: Int) in
                Puppet(journal, stopping: { _, _ in journal.note("-\(key)") })
            }
        }
    }

    private struct SlowSaver: AsyncBehavior {
        let key: Int
        let journal: Journal<String>

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            guard key == 0 else { return }
            try await context.sleep(for: .seconds(60))
            journal.note("saved")
        }
    }

    @Test("the save of an idle or evicted key has no time limit", .proves("key-12"), arguments: [false, true])
    func slowSave(isEvicted: Bool) async throws {
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10), limit: 1) { SlowSaver(key: $0, journal: journal) }
        }
        actors.send(0, to: 0)
        if isEvicted { actors.send(0, to: 1) }
        pass(seconds: 75)
        #expect(journal.entries == ["saved"])
        await world.shutdown()
    }

    @Test("a stop of the parent limits the save of an idle key", .proves("key-12"))
    func slowSaveAtStop() async throws {
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { SlowSaver(key: $0, journal: journal) }
        }
        actors.send(0, to: 0)
        pass(seconds: 11)
        ActorHandle(actors).watch { [journal] _ in journal.note("ended") }
        actors.stop()
        pass(seconds: 7)
        #expect(journal.entries == ["ended"])
        await world.shutdown()
    }

    enum Way: CaseIterable { case send, offer, sendWhenRoom, ask }

    @Test("a message to an actor's own reference counts as use", .proves("key-3"), arguments: Way.allCases)
    func directUse(_ way: Way) async throws {
        let actors = try puppets(mailbox: .bounded(8, overflow: .suspendSender))
        let sender = try world.system.spawn { AsyncPuppet() }
        let references = Journal<ActorRef<Puppet.Message>>()
        actors.send(.act { references.note($0.myself) }, to: 0)
        for _ in 0..<4 {
            pass(seconds: 7)
            sender.act { _ in
                let key = references.entries[0]
                switch way {
                case .send: key.act { _ in }
                case .offer: _ = key.offer(.act { _ in })
                case .sendWhenRoom: try await key.sendWhenRoom(.act { _ in })
                case .ask: try await key.settle()
                }
            }
        }
        pass(seconds: 9)
        #expect(journal.entries == [])
        pass(seconds: 2)
        #expect(journal.entries == ["-0"])
        await world.shutdown()
    }

    @Test("messages to an actor's own reference prevent no eviction", .proves("key-8"))
    func directUseAtLimit() async throws {
        let actors = try puppets(limit: 1)
        let references = Journal<ActorRef<Puppet.Message>>()
        actors.send(.act { references.note($0.myself) }, to: 0)
        pass(seconds: 1)
        references.entries[0].send(.note("direct"))
        actors.send(.note("new"), to: 1)
        world.settle()
        #expect(journal.entries == ["direct", "-0", "new"])
        await world.shutdown()
    }

    enum Work: CaseIterable { case handler, grandchild, ask, backgroundWork }

    /// Gives a descendant work that takes 30 s, and ends with the note "done".
    private func begin(_ work: Work, _ context: borrowing Context<Puppet.Message>) throws {
        let sleep: AsyncPuppet.Act = { [journal] context in
            try await context.sleep(for: .seconds(30))
            journal.note("done")
        }
        let child = try context.spawn { [journal] in Puppet(journal) }
        switch work {
        case .handler: try context.spawn { AsyncPuppet() }.act(sleep)
        case .grandchild: child.act { try $0.spawn { AsyncPuppet() }.act(sleep) }
        case .ask:
            let silent = try world.system.spawn { Puppet() }
            child.act { $0.ask(silent, timeout: .seconds(30), { .keep($0) }) { _ in .note("done") } }
        case .backgroundWork:
            child.act { context in
                context.run { [gate] in
                    await gate.wait()
                } then: { _ in
                    .note("done")
                }
            }
        }
    }

    @Test("a key is busy while a descendant has work", .proves("key-3"), arguments: Work.allCases, [false, true])
    func busyChild(_ work: Work, isAtLimit: Bool) async throws {
        let actors = try puppets(limit: 1)
        actors.send(.act { try begin(work, $0) }, to: 0)
        if isAtLimit { actors.send(.act { _ in }, to: 1) }
        pass(seconds: 29)
        #expect(journal.entries == [])
        // Background work runs outside of the steps, so only the shutdown can wait for it.
        if work == .backgroundWork { gate.open() } else { pass(seconds: 25) }
        #expect(work == .backgroundWork || journal.entries.contains("-0"))
        await world.shutdown(takingUpTo: .seconds(1))
        #expect(journal.entries.prefix(2) == ["done", "-0"])
    }

    @Test("a child's timer, and a handler that a stop cancels, keep no key running", .proves("key-3"))
    func childWithoutWork() async throws {
        let actors = try puppets()
        let start: Puppet.Act = { context in
            try context.spawn { Puppet() }.act { $0.after(.seconds(1000), send: .note("timer")) }
            let endless = try context.spawn(options: SpawnOptions(onStop: .cancelHandler)) { AsyncPuppet() }
            endless.act { try await $0.sleep(for: .seconds(1000)) }
        }
        actors.send(.act(start), to: 0)
        pass(seconds: 11)
        #expect(journal.entries == ["-0"])
        await world.shutdown()
    }
}
