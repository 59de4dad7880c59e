import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct MappedReferenceTests {
    private let journal = Journal<String>()

    @Test("messages through a reference and through its mappings arrive in the order sent", .proves("ask-14"))
    func order() async throws {
        let world = SteppedWorld()
        let actor = try world.system.spawn("notes") { [journal] in Puppet(journal) }
        let words = actor.mapping(String.self) { .note($0) }
        let numbers = words.mapping(Int.self) { "\($0)" }
        numbers.send(1)
        actor.send(.note("2"))
        words.send("3")
        try await numbers.sendWhenRoom(4)
        world.settle()
        #expect(journal.entries == ["1", "2", "3", "4"])
        #expect(numbers.path == "/notes")
        await world.shutdown()
    }

    @Test("offer returns the caller's own message if the mailbox is full", .proves("ask-14"))
    func offer() async throws {
        let world = SteppedWorld()
        let options = SpawnOptions(mailbox: .bounded(1, overflow: .rejectNewest))
        let actor = try world.system.spawn(options: options) { [journal] in Puppet(journal) }
        let numbers = actor.mapping(Int.self) { .note("\($0)") }
        #expect(numbers.offer(1) == nil)
        #expect(numbers.offer(2) == 2)
        world.settle()
        #expect(journal.entries == ["1"])
        await world.shutdown()
    }

    @Test("an ask through a mapping has the results of a direct one, also for a key", .proves("ask-14"))
    func ask() async throws {
        let system = ActorSystem("mapped", failureOutput: .none)
        let keyed = try system.spawn { KeyedActors(idleTime: .seconds(60)) { (_: String) in Puppet() } }
        let counts = keyed.mapping(Reply<Int>.self) { .to("key", .count($0)) }
        #expect(try await counts.ask(timeout: .seconds(45)) { $0 } == 1)
        let actor = try system.spawn { [journal] in Puppet(journal) }
        let failures = actor.mapping(Reply<Int>.self) { .fail($0) }
        actor.act { $0.ask(failures, { $0 }, { .note(describe($0)) }) }
        #expect(await journal.first(1) == ["selfCall"])
        #expect(await askFailure { try await failures.ask(timeout: .seconds(45)) { $0 } }.hasPrefix("stopped(failed"))
        await system.shutdown()
    }

    @Test("monitors, links, groups and stops apply to the actor behind a mapping", .proves("ask-14"))
    func relations() async throws {
        let world = SteppedWorld()
        let words = try world.system.spawn { Puppet() }.mapping(String.self) { .note($0) }
        let group = Group<String>()
        group.join(words)
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            context.monitor(words) { .note("down \($0)") }
            context.trapExits { .note("exit \($0.isFrom(words))") }
            context.link(words)
        }
        world.settle()
        #expect(group.count == 1)
        world.system.stop(words)
        world.settle()
        #expect(journal.entries == ["down shutdown", "exit true"])
        #expect(group.count == 0)
        words.send("late")
        #expect(world.system.deadLetterCount == 1)
        await world.shutdown()
    }

    @Test("mappings that each start adds get each event once, and keep their name", .proves("ask-14", "name-5"))
    func restarts() async throws {
        let world = SteppedWorld()
        let topic = Topic<String>()
        let group = Group<String>()
        let actor = try world.system.spawn(options: .permanent) { [journal] in
            Puppet(journal) { context in
                for side in ["left", "right"] {
                    let words = context.myself.mapping(String.self) { .note("\(side) \($0)") }
                    topic.subscribe(words) { $0 }
                    group.join(words)
                    try context.system.registry.register(side, words)
                }
            }
        }
        topic.subscribe(actor.mapping(String.self) { .note("outside \($0)") }) { $0 }
        for _ in 0..<3 { actor.act { _ in throw Planned() } }
        world.settle()
        topic.publish("event")
        group.broadcast("call")
        world.system.registry.lookup("left", of: String.self)?.send("name")
        world.settle()
        #expect(
            journal.entries == ["outside event", "left event", "right event", "left call", "right call", "left name"]
        )
        #expect(world.system.counts.failures == 3)
        world.system.stop(actor)
        world.settle()
        #expect(topic.subscriberCount + group.count + world.system.registry.names.count == 0)
        await world.shutdown()
    }

    @Test("a restarted actor can leave with a new mapping, and take no other's name", .proves("ask-14"))
    func leaving() async throws {
        let world = SteppedWorld()
        let topic = Topic<String>()
        let group = Group<String>()
        let actor = try world.system.spawn(options: .permanent) { Puppet() }
        actor.act { context in
            topic.subscribe(context.myself.mapping(String.self) { .note($0) }) { $0 }
            group.join(context.myself.mapping { .note($0) })
            try context.system.registry.register("words", context.myself.mapping(String.self) { .note($0) })
            throw Planned()
        }
        world.settle()
        #expect([topic.subscriberCount, group.count] == [1, 1])
        actor.act { context in
            topic.unsubscribe(context.myself.mapping(String.self) { .note($0) })
            group.leave(context.myself.mapping { .note($0) })
        }
        world.settle()
        #expect([topic.subscriberCount, group.count] == [0, 0])
        let other = try world.system.spawn { Puppet() }.mapping(String.self) { .note($0) }
        #expect(throws: RegistryError.nameTaken("words")) { try world.system.registry.register("words", other) }
        await world.shutdown()
    }

    @Test("a child that takes its parent's reference gets it in each incarnation")
    func parent() async throws {
        let world = SteppedWorld()
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            let child = try context.spawn(options: .permanent) { parent in
                Puppet(starting: { _ in parent.send(.note("started")) })
            }
            child.stop()
        }
        world.settle()
        #expect(journal.entries == ["started", "started"])
        await world.shutdown()
    }
}
