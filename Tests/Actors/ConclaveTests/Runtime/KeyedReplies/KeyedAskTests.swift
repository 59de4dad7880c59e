import Conclave
import ConclaveTestSupport
import Testing

/// Keyed actors that hold replies or ask each other.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedAskTests {
    private typealias Keyed = ActorRef<KeyedMessage<Int, Holder.Message>>

    /// Keeps replies in an object, where no search of its state could find them.
    private struct Holder: AsyncBehavior {
        enum Message: Sendable {
            case keep(Reply<Int>)
            case run(@Sendable () async -> Void)
        }

        let onStop: @Sendable () async -> Void
        let kept = Journal<Reply<Int>>()

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
            switch consume message {
            case .keep(let reply): kept.note(reply)
            case .run(let code): await code()
            }
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) async { await onStop() }
    }

    private let world = SteppedWorld()
    private let journal = Journal<String>()

    private func spawn(limit: Int = .max, onStop: @escaping @Sendable (Int, Keyed) async -> Void = { _, _ in }) throws
        -> Keyed
    {
        let all = Journal<Keyed>()
        let keyed = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10), limit: limit) { (key: Int) in
                Holder {
                    await onStop(key, all.entries[0])
                    journal.note("-\(key)")
                }
            }
        }
        all.note(keyed)
        return keyed
    }

    /// Asks `target`, whose handler runs `handle`. The ask times out after 55 s.
    private func ask(_ target: ActorRef<Puppet.Message>, _ handle: @escaping @Sendable (Reply<Int>) -> Void) throws {
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            context.ask(target, timeout: .seconds(55), { reply in .act { _ in handle(reply) } }) { .note(describe($0)) }
        }
        world.settle()
    }

    private static func ping(_ key: Int, of keyed: Keyed) async -> String {
        await askFailure { try await keyed.ask(key) { (reply: Reply<Int>) in .run { reply(key) } } }
    }

    private func expect(_ expected: [String], after seconds: Int, sourceLocation: SourceLocation = #_sourceLocation)
        async
    {
        world.settle()
        for _ in 0..<seconds { world.advance(by: .seconds(1)) }
        #expect(journal.entries == expected, sourceLocation: sourceLocation)
        // Lets the open asks time out.
        world.advance(by: .seconds(55))
        await world.shutdown()
    }

    @Test("a Reply inside an object keeps its own key running, and no other", .proves("key-3"))
    func inObject() async throws {
        let keyed = try spawn()
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            context.ask(keyed, timeout: .seconds(55), { .to(0, .keep($0)) }) { .note(describe($0)) }
            keyed.send(.run {}, to: 1)
        }
        await expect(["-1", "timeout", "-0"], after: 80)
    }

    @Test("a Reply keeps its key running after it has passed through several actors", .proves("key-3"))
    func twoHops() async throws {
        let keyed = try spawn()
        let front = try world.system.spawn { Puppet() }
        let middle = try world.system.spawn { AsyncPuppet() }
        try ask(front) { [clock = world.system.clock] reply in
            middle.act { _ in
                try await clock.sleep(for: .seconds(1))
                keyed.send(.keep(reply), to: 0)
            }
        }
        await expect(["timeout", "-0"], after: 80)
    }

    @Test("an ask is followed if an actor stores its Reply and forwards it later", .proves("key-3"))
    func forwardedLater() async throws {
        let keyed = try spawn()
        let stored = Journal<Reply<Int>>()
        let front = try world.system.spawn { Puppet() }
        try ask(front) { stored.note($0) }
        front.act { _ in stored.clear { keyed.send(.keep($0[0]), to: 0) } }
        await expect(["timeout", "-0"], after: 80)
    }

    @Test("an ask is followed if its Reply travels inside another request")
    func insideRequest() async throws {
        let keyed = try spawn()
        let middle = try world.system.spawn { Puppet() }
        try world.system.spawn { [journal] in Puppet(journal) }.act { [front = try world.system.spawn { Puppet() }] in
            $0.ask(front, timeout: .seconds(55)) { (reply: Reply<Int>) in
                .act { context in
                    context.ask(middle) { (done: Reply<Int>) in
                        .act { _ in
                            keyed.send(.keep(reply), to: 0)
                            done(0)
                        }
                    } _: { _ in
                        .note("")
                    }
                }
            } _: {
                .note(describe($0))
            }
        }
        await expect(["timeout", "-0"], after: 80)
    }

    @Test("a Reply keeps its key running if a task passed it on while the handler awaits", .proves("key-3"))
    func taskOfSuspendedHandler() async throws {
        let keyed = try spawn()
        let middle = try world.system.spawn { Puppet() }
        let clock = world.system.clock
        let tasks = Journal<Task<Void, Never>>()
        let handle: @Sendable (Reply<Int>) async -> Void = { reply in
            tasks.note(Task { middle.act { _ in keyed.send(.keep(reply), to: 1) } })
            try? await clock.sleep(for: .seconds(60))
        }
        // The ask arrives while an earlier handler awaits.
        keyed.send(.run { try? await clock.sleep(for: .seconds(1)) }, to: 0)
        world.settle()
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            context.ask(keyed, timeout: .seconds(55)) { (reply: Reply<Int>) in
                .to(0, .run { await handle(reply) })
            } _: {
                .note(describe($0))
            }
        }
        world.settle()
        world.advance(by: .seconds(1))
        await tasks.entries[0].value
        await expect(["timeout", "-1", "-0"], after: 80)
    }

    @Test("the oldest of many stored asks is still followed")
    func manyStored() async throws {
        let keyed = try spawn()
        let stored = Journal<Reply<Int>>()
        let front = try world.system.spawn { Puppet() }
        for _ in 0..<100 {
            try ask(front) { stored.note($0) }
            front.act { _ in keyed.send(.run {}, to: 1) }
        }
        front.act { _ in keyed.send(.keep(stored.entries[0]), to: 0) }
        front.act { _ in for reply in stored.entries.dropFirst() { reply(0) } }
        world.settle()
        journal.clear { _ in }
        await expect([], after: 50)
    }

    @Test("sendWhenRoom fails for keyed actors that are finishing their mail")
    func sendBehindStop() async throws {
        let keyed = try spawn()
        keyed.stop()
        await #expect(throws: SendError.self) { try await keyed.sendWhenRoom(.to(0, .run {})) }
        await world.shutdown()
    }

    @Test("a Reply from another server keeps its key running")
    func relayed() async throws {
        let keyed = try spawn()
        let root = try ActorHandle(rootOf: world.system)
        try world.system.spawn { Puppet() }.act { [journal] _ in
            let (reply, relay) = Reply<Int>.relayed(in: root) { _ in journal.note("settled") }
            relay.limit(to: .seconds(55))
            keyed.send(.keep(reply), to: 0)
        }
        await expect(["settled", "-0"], after: 80)
    }

    @Test("a request that leads to more keys than the limit reaches them all")
    func scatter() async throws {
        let keyed = try spawn(limit: 2)
        let stored = Journal<Reply<Int>>()
        try ask(world.system.spawn { Puppet() }) { [journal] reply in
            stored.note(reply)
            for key in 0..<4 { keyed.send(.run { journal.note("\(key)") }, to: key) }
        }
        await expect(["0", "1", "2", "3"], after: 3)
    }

    @Test("at the limit, a stopping hook can save to another key", .proves("key-8"))
    func saveAtLimit() async throws {
        let keyed = try spawn(limit: 2) { [journal] key, keyed in
            if key < 2 { journal.note(await Self.ping(100, of: keyed)) }
        }
        for key in 0..<4 { keyed.send(.run {}, to: key) }
        world.settle()
        #expect(journal.entries.count { $0 == "answered: 100" } == 2)
        #expect(journal.entries.contains("-0") && journal.entries.contains("-1"))
        await world.shutdown()
    }

    @Test("at the limit, a stopping hook can save to another key through an actor")
    func saveThroughActor() async throws {
        let store = try world.system.spawn { AsyncPuppet() }
        let keyed = try spawn(limit: 1) { [journal] key, keyed in
            guard key == 0 else { return }
            try? await store.ask { (done: Reply<Void>) in
                .act { _ in
                    journal.note(await Self.ping(100, of: keyed))
                    done()
                }
            }
        }
        for key in 0..<2 { keyed.send(.run {}, to: key) }
        world.settle()
        #expect(journal.entries.first == "answered: 100")
        await world.shutdown()
    }

    @Test("at the limit, a stopping hook can save to a key that waits for a third")
    func saveThroughKey() async throws {
        let keyed = try spawn(limit: 1) { [journal] key, keyed in
            guard key == 0 else { return }
            // No ask of the hook leads to the third key.
            keyed.send(.run { _ = await Self.ping(200, of: keyed) }, to: 100)
            journal.note(await Self.ping(100, of: keyed))
        }
        for key in 0..<2 { keyed.send(.run {}, to: key) }
        for _ in 0..<10 { world.advance(by: .milliseconds(100)) }
        #expect(journal.entries.first == "answered: 100")
        await world.shutdown()
    }

    @Test("if all actors at the limit wait for another key, that key starts", .proves("key-8"))
    func handlerAtLimit() async throws {
        let keyed = try spawn(limit: 1)
        keyed.send(.run { [journal] in journal.note(await Self.ping(1, of: keyed)) }, to: 0)
        await expect(["answered: 1"], after: 1)
    }
}
