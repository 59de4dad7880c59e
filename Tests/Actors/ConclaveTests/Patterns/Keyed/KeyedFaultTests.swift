import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// Keyed actors with unusual state, failing loads and slow hooks.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedFaultTests {
    private let world = SteppedWorld()
    private let journal = Journal<String>()

    private final class Owner {}

    private struct Stale: CustomReflectable {
        unowned let checked: Owner
        unowned(unsafe) let unchecked: Owner
        unowned let optional: Owner?
        var reply: Reply<Int>?

        init(_ reply: Reply<Int>?) {
            let owner = Owner()
            checked = owner
            unchecked = owner
            optional = owner
            self.reply = reply
            withExtendedLifetime(owner) {}
        }

        var customMirror: Mirror { fatalError("the check ran a user's code") }
    }

    private struct Holder: Behavior {
        let journal: Journal<String>
        var direct = Stale(nil)
        var nested: [Int: Any] = [:]

        mutating func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
            nested[0] = [Stale(reply), nil, Stale(nil)]
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Reply<Int>>) { journal.note("end") }
    }

    @Test("the idle check reads no unowned property and calls no customMirror")
    func staleReferences() async throws {
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in Holder(journal: journal) }
        }
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            context.ask(actors, timeout: .seconds(25), { .to(0, $0) }) { .note(describe($0)) }
        }
        for _ in 0..<40 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["timeout", "end"])
        await world.shutdown()
    }

    private struct Sender: AsyncBehavior {
        typealias Parent = ActorRef<KeyedMessage<Int, Int>>
        let parent: Journal<Parent>
        let journal: Journal<String>

        mutating func receive(_ number: consuming Int, _ context: borrowing Context<Int>) async throws {
            let number = number
            if number == 0 { for next in 1...3 { try await parent.entries[0].sendWhenRoom(.to(0, next)) } }
            journal.note("\(number)")
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            try? await parent.entries[0].sendWhenRoom(.to(1, 9))
            journal.note("returned")
        }
    }

    @Test("a keyed actor's sendWhenRoom waits neither for itself nor its ending parent")
    func sendsToOwnParent() async throws {
        let system = ActorSystem("own")
        let parent = Journal<Sender.Parent>()
        let options = SpawnOptions(mailbox: .bounded(1, overflow: .dropNewest))
        let actors = try system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(600), options: options) { (_: Int) in
                Sender(parent: parent, journal: journal)
            }
        }
        parent.note(actors)
        actors.send(0, to: 0)
        #expect(await journal.first(4) == ["0", "1", "2", "3"])
        await system.shutdown()
        #expect(journal.entries.last == "returned")
        await world.shutdown()
    }

    /// Sleeps for as many seconds as its message says, and for two when it stops.
    private struct Sleeper: AsyncBehavior {
        let journal: Journal<String>

        mutating func receive(_ seconds: consuming Int, _ context: borrowing Context<Int>) async throws {
            let seconds = seconds
            if seconds > 0 { try await context.sleep(for: .seconds(seconds)) }
            journal.note("mail")
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            journal.note("saving")
            try await context.sleep(for: .seconds(2))
        }
    }

    @Test("a stop after mail delivers the messages for a key that is stopping")
    func mailForStoppingKey() async throws {
        let actors = try world.system.spawn(options: .transient) { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in Sleeper(journal: journal) }
        }
        actors.send(0, to: 0)
        world.settle()
        for _ in 0..<11 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["mail", "saving"])
        actors.send(0, to: 0)
        actors.stop()
        for _ in 0..<6 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["mail", "saving", "mail", "saving"])
        #expect(world.system.deadLetterCount == 0)
        await world.shutdown()
    }

    @Test("if all actors at the limit are in handlers, a warning says that keys wait")
    func allInHandlers() async throws {
        let lines = Journal<LogLine.Level>()
        world.system.onLog { lines.note($0.level) }
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10), limit: 1) { (_: Int) in Sleeper(journal: journal) }
        }
        actors.send(3, to: 0)
        world.settle()
        actors.send(0, to: 1)
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        #expect(lines.entries == [.warning])
        for _ in 0..<25 { world.advance(by: .seconds(1)) }
        await world.shutdown()
    }

    @Test("at most 64 idle actors block in their stops")
    func blockingStops() async {
        // In a separate process, because other tests share the thread limit.
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("saves", workers: 2, watchdog: nil)
            let saving = Journal<Int>()
            let gate = DispatchSemaphore(value: 0)
            let save: @Sendable (Int) -> Void = { key in
                saving.note(key)
                gate.wait()
            }
            let count = ThreadBudget.limit > 128 ? 100 : 8
            let options = SpawnOptions(shutdown: .infinite)
            let actors = try system.spawn {
                KeyedActors(idleTime: .seconds(600), limit: count + 1, options: options) { (key: Int) in
                    Puppet(stopping: { _, context in if key < count { try? context.blocking { save(key) } } })
                }
            }
            for key in 0...count { _ = try await actors.ask(key, timeout: .seconds(45)) { .count($0) } }
            for key in 1..<count { actors.send(.note("new"), to: count + key) }
            _ = await saving.first(min(count - 1, 64))
            _ = try await actors.keys()
            #expect(saving.count <= 64)
            for _ in 0..<count { gate.signal() }
            await system.shutdown()
        }
    }

    @Test("an asynchronous start that throws is retried with the key's mail", .proves("key-11"))
    func awaitedLoads() async throws {
        let starts = Counter()
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in Loader(starts: starts, journal: journal) }
        }
        actors.send(7, to: 0)
        for _ in 0..<5 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["7"] && starts.value == 5)
        await world.shutdown()
    }

    /// Its first four starts fail.
    private struct Loader: AsyncBehavior {
        let starts: Counter
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<Int>) async throws {
            await Task.yield()
            starts.up()
            if starts.value < 5 { throw Planned() }
        }
        mutating func receive(_ number: consuming Int, _ context: borrowing Context<Int>) { journal.note("\(number)") }
    }

    #if os(Linux)
        @Test("a start that always traps is tried twice for each message", .proves("worker-6", "key-1"))
        func trappingStarts() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("trapped", workers: 2, trapIsolation: .upTo(8), failureOutput: .none)
                let starts = Counter()
                let actors = try system.spawn {
                    KeyedActors(idleTime: .seconds(600)) { (key: Int) in
                        starts.up()
                        precondition(key > 0, "planned")
                        return Puppet()
                    }
                }
                for asks in 1...3 {
                    let result = await askFailure { try await actors.ask(0, timeout: .seconds(45)) { .count($0) } }
                    #expect(result.hasPrefix("stopped(failed") && starts.value == 2 * asks)
                }
                await system.shutdown()
            }
        }

        @Test("an actor whose first start traps does not keep its turn to start")
        func trappedStart() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("trapped", workers: 2, trapIsolation: .upTo(1))
                let starts = Counter()
                let loading = Journal<Int>()
                let gate = DispatchSemaphore(value: 0)
                let load: @Sendable (Int) -> Void = { key in
                    loading.note(key)
                    gate.wait()
                }
                let actors = try system.spawn {
                    KeyedActors(idleTime: .seconds(600)) { (key: Int) in
                        starts.up()
                        precondition(starts.value > 1, "planned")
                        return Puppet(starting: { context in if key > 0 { try context.blocking { load(key) } } })
                    }
                }
                _ = try await actors.ask(0, timeout: .seconds(45)) { .count($0) }
                let count = ThreadBudget.limit > 130 ? 128 : 8
                for key in 1...count { actors.send(.note("first"), to: key) }
                _ = await loading.first(count)
                for _ in 1...count { gate.signal() }
                await system.shutdown()
            }
        }
    #endif
}
