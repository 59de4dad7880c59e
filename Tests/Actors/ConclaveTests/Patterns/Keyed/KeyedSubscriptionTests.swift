import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedSubscriptionTests {
    private typealias Keys = ActorRef<KeyedMessage<String, Puppet.Message>>

    /// How a key's actor subscribes or joins.
    enum Way: CaseIterable { case itself, mappingOfItself, parent, mappingOfParent, groupItself, groupMappingOfParent }

    private let world = SteppedWorld()
    private let journal = Journal<String>()
    private let stops = Counter()
    private let topic = Topic<String>()
    private let group = Group<Puppet.Message>()

    private func spawnKeys(starting: @escaping @Sendable (String, Keys, borrowing Context<Puppet.Message>) -> Void)
        throws -> Keys
    {
        let keys = try world.system.spawn { [journal, stops] in
            KeyedActors(idleTime: .seconds(10)) { (key: String) in
                Puppet(journal) { context in
                    guard let keys: Keys = context.system.registry.lookup("keys") else { throw Planned() }
                    starting(key, keys, context)
                } stopping: { _, _ in
                    stops.up()
                }
            }
        }
        try world.system.registry.register("keys", keys)
        return keys
    }

    private func action(_ way: Way, joins: Bool) -> @Sendable (String, Keys, borrowing Context<Puppet.Message>) -> Void
    {
        { [topic, group] key, keys, context in
            func set<Message>(_ actor: ActorRef<Message>, _ message: @escaping @Sendable (String) -> sending Message) {
                if joins { topic.subscribe(actor) { message($0) } } else { topic.unsubscribe(actor) }
            }
            func set(_ actor: ActorRef<Puppet.Message>) { if joins { group.join(actor) } else { group.leave(actor) } }
            switch way {
            case .itself: set(context.myself) { .note($0) }
            case .mappingOfItself: set(context.myself.mapping(String.self) { .note($0) }) { $0 }
            case .parent: set(keys) { .to(key, .note($0)) }
            case .mappingOfParent: set(keys.mapping(String.self) { .to(key, .note($0)) }) { $0 }
            case .groupItself: set(context.myself)
            case .groupMappingOfParent: set(keys.mapping(Puppet.Message.self) { .to(key, $0) })
            }
        }
    }

    private func publish(_ text: String) {
        topic.publish(text)
        group.broadcast(.note(text))
        world.settle()
    }

    private func start(_ names: String..., in keys: Keys) {
        for name in names { keys.send(.act { _ in }, to: name) }
        world.settle()
    }

    private func idle() { world.advance(by: .seconds(11)) }

    private var memberships: Int { topic.subscriberCount + group.count }

    @Test(
        "each key gets each event once, however often it stops and subscribes",
        .proves("key-14"),
        arguments: Way.allCases
    )
    func once(_ way: Way) async throws {
        let keys = try spawnKeys(starting: action(way, joins: true))
        start("a", "b", in: keys)
        for round in 1...3 {
            idle()
            publish("\(round)")
            publish("awake")
        }
        #expect(stops.value == 6)
        #expect(journal.entries == (1...3).flatMap { ["\($0)", "\($0)", "awake", "awake"] })
        #expect(memberships == 2)
        await world.shutdown()
        #expect(memberships == 0)
    }

    @Test("a later actor of a key ends only that key's subscription", .proves("key-14"), arguments: Way.allCases)
    func leaving(_ way: Way) async throws {
        let keys = try spawnKeys { _, _, _ in }
        let join = action(way, joins: true)
        let leave = action(way, joins: false)
        for key in ["a", "b"] { keys.send(.act { join(key, keys, $0) }, to: key) }
        world.settle()
        idle()
        keys.send(.act { leave("a", keys, $0) }, to: "a")
        world.settle()
        publish("event")
        #expect(journal.entries == ["event"])
        #expect(memberships == 1)
        await world.shutdown()
    }

    @Test("context.stop() ends what a key has subscribed", .proves("key-14"), arguments: [Way.itself, .groupItself])
    func stopped(_ way: Way) async throws {
        let keys = try spawnKeys { _, _, _ in }
        let join = action(way, joins: true)
        keys.send(.act { join("a", keys, $0) }, to: "a")
        world.settle()
        idle()
        keys.send(.act { $0.stop() }, to: "a")
        world.settle()
        #expect(memberships == 0)
        await world.shutdown()
    }

    @Test("keys that other code subscribes each get the event once", .proves("key-14"))
    func fromOutside() async throws {
        let keys = try spawnKeys { _, _, _ in }
        for (key, mark) in [("a", "old"), ("b", "b"), ("a", "new")] {
            topic.subscribe(keys) { .to(key, .note("\(mark) \($0)")) }
        }
        publish("1")
        #expect(journal.entries.sorted() == ["b 1", "new 1"])
        topic.unsubscribe(keys)
        #expect(memberships == 0)
        await world.shutdown()
    }

    @Test("subscriptions from outside hide none of a key's own", .proves("key-14"))
    func mixed() async throws {
        let keys = try spawnKeys { [topic] _, _, context in
            for mark in ["price", "alarm"] {
                topic.subscribe(context.myself.mapping(String.self) { _ in .note(mark) }) { $0 }
            }
        }
        start("a", in: keys)
        for _ in 0..<2 { topic.subscribe(keys) { _ in .to("a", .note("routed")) } }
        publish("event")
        #expect(journal.entries == ["price", "alarm", "routed"])
        await world.shutdown()
    }

    @Test("a broadcast to a running key keeps its order with direct messages and stops", .proves("key-14", "mail-1"))
    func direct() async throws {
        let keys = try spawnKeys(starting: action(.groupItself, joins: true))
        start("a", in: keys)
        let member = try #require(group.members.first)
        group.broadcast(.note("first"))
        member.send(.note("second"))
        member.stop()
        world.scheduler.runNewestFirst()
        #expect(journal.entries == ["first", "second"])
        #expect(group.count == 0 && stops.value == 1)
        await world.shutdown()
    }

    @Test("events keep their order while they start a key's actor", .proves("key-14", "name-5"), arguments: 0..<20)
    func waking(seed: Int) async throws {
        var random = TestRandom(seed: UInt64(seed))
        let keys = try spawnKeys(starting: action(.itself, joins: true))
        start("a", in: keys)
        let texts = (0..<300).map { "\($0)" }
        for text in texts {
            if random.below(20) == 0 { world.time.advance(by: .seconds(11)) }
            topic.publish(text)
            for _ in 0..<random.below(4) {
                if random.below(2) == 0 { world.scheduler.stepNewest() } else { world.scheduler.step() }
            }
            if random.below(30) == 0 { idle() }
        }
        world.settle()
        #expect(journal.entries == texts)
        await world.shutdown()
    }

    @Test("the reference of an idle member joins and leaves as its key", .proves("key-14"))
    func idleReference() async throws {
        let keys = try spawnKeys(starting: action(.groupItself, joins: true))
        start("a", in: keys)
        idle()
        let member = try #require(group.members.first)
        let other = Group<Puppet.Message>()
        other.join(member)
        #expect(other.count == 1)
        other.leave(member)
        #expect(other.count == 0)
        start("a", in: keys)
        group.join(member)
        publish("once")
        #expect(journal.entries == ["once"])
        await world.shutdown()
    }

    @Test("a group lists a key's running actor, and otherwise a reference by key", .proves("key-14"))
    func members() async throws {
        let keys = try spawnKeys { _, _, _ in }
        keys.send(.act { [group] in group.join($0.myself) }, to: "a")
        world.settle()
        idle()
        group.nextMember()?.act { [group, journal] in journal.note("\(group.members == [$0.myself])") }
        world.settle()
        #expect(journal.entries == ["true"])
        idle()
        // The stop concerns the key, and not its parent.
        group.members.first?.stop()
        keys.send(.note("alive"), to: "b")
        world.settle()
        #expect(group.count == 0)
        #expect(journal.entries.last == "alive")
        await world.shutdown()
    }
}
