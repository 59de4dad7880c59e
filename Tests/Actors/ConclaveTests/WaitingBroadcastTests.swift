import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct WaitingBroadcastTests {
    private let system = ActorSystem("waiting", failureOutput: .none)
    private let narrow = SpawnOptions(mailbox: .bounded(2, overflow: .rejectNewest))
    private let group = Group<Puppet.Message>()
    private let topic = Topic<Puppet.Message>()

    private func send(_ message: Puppet.Message, isTopic: Bool) async throws {
        if isTopic { try await topic.publishWhenRoom(message) } else { try await group.broadcastWhenRoom(message) }
    }

    private func add(_ actor: ActorRef<Puppet.Message>) {
        group.join(actor)
        topic.subscribe(actor) { $0 }
    }

    private actor Producer {
        private(set) var isRunning = true

        func stop() { isRunning = false }

        func run(_ group: Group<Puppet.Message>?, _ topic: Topic<Puppet.Message>) async throws {
            while isRunning {
                let message = Puppet.Message.act { _ in Task { await self.stop() } }
                if let group {
                    try await group.broadcastWhenRoom(message)
                } else {
                    try await topic.publishWhenRoom(message)
                }
            }
        }
    }

    @Test("a loop of calls that never wait lets the Swift actor's other calls run", arguments: [false, true])
    func leavesSwiftActor(isTopic: Bool) async throws {
        add(try system.spawn { Puppet() })
        let producer = Producer()
        try await producer.run(isTopic ? nil : group, topic)
        #expect(await !producer.isRunning)
        await system.shutdown()
    }

    /// Returns an actor whose mailbox is full, and stays so.
    private func addStuckActor() async throws -> ActorRef<Puppet.Message> {
        let keeper = try system.spawn { Puppet() }
        let stuck = try system.spawn(options: narrow) {
            Puppet(starting: {
                $0.ask(keeper, timeout: .seconds(600), holdingMailbox: true, { .keep($0) }) { _ in .note("") }
            })
        }
        for _ in 0..<2 { try await stuck.sendWhenRoom(.note("filler")) }
        add(stuck)
        return stuck
    }

    @Test(
        "actors and keys with small mailboxes get a whole burst in order",
        .proves("name-8"),
        arguments: [false, true]
    )
    func burst(isTopic: Bool) async throws {
        let journals = (0..<3).map { _ in Journal<String>() }
        for journal in journals.dropFirst() { add(try system.spawn(options: narrow) { Puppet(journal) }) }
        let keys = try system.spawn { [narrow] in
            KeyedActors(idleTime: .seconds(600), options: narrow) { (_: Int) in Puppet(journals[0]) }
        }
        keys.send(.act { add($0.myself) }, to: 1)
        _ = try await keys.ask(1, timeout: .seconds(45)) { .count($0) }
        let texts = (0..<2000).map { "\($0)" }
        for text in texts { try await send(.note(text), isTopic: isTopic) }
        await system.shutdown()
        for journal in journals { #expect(journal.entries == texts) }
        #expect(system.deadLetterCount == 0)
    }

    @Test(
        "members that send from their handlers wait for no full mailbox of each other",
        .proves("name-8"),
        arguments: [false, true],
        [false, true]
    )
    func membersSend(isTopic: Bool, areKeys: Bool) async throws {
        let group = Group<AsyncPuppet.Message>()
        let topic = Topic<AsyncPuppet.Message>()
        let journals = (0..<3).map { _ in Journal<Int>() }
        let make: @Sendable () -> AsyncPuppet = {
            AsyncPuppet(starting: {
                group.join($0.myself)
                topic.subscribe($0.myself) { $0 }
            })
        }
        let members: [ActorRef<AsyncPuppet.Message>] = try journals.map { [narrow] _ in
            guard areKeys else { return try system.spawn(options: narrow) { make() } }
            let keys = try system.spawn {
                KeyedActors(idleTime: .seconds(600), options: narrow) { (_: Int) in make() }
            }
            return keys.mapping { .to(0, $0) }
        }
        for member in members { _ = try await member.ask(timeout: .seconds(45)) { .count($0) } }
        for (member, journal) in zip(members, journals) {
            try await member.sendWhenRoom(
                .act { _ in
                    for number in 0..<100 {
                        let event = AsyncPuppet.Message.act { _ in journal.note(number) }
                        try await isTopic ? topic.publishWhenRoom(event) : group.broadcastWhenRoom(event)
                    }
                }
            )
        }
        try await waitUntil { journals.allSatisfy { $0.entries.count == 300 } }
        await system.shutdown()
        for journal in journals { #expect(journal.entries.sorted() == (0..<300).map { $0 / 3 }) }
        #expect(system.deadLetterCount == 0)
    }

    @Test("an actor that ends is skipped, and its loss is a warning", .proves("name-8"), arguments: [false, true])
    func ending(isTopic: Bool) async throws {
        let warnings = Journal<String>()
        system.onLog(from: .warning) { if $0.fields["event"] != "workerBlocked" { warnings.note($0.text) } }
        let stuck = try await addStuckActor()
        let journal = Journal<String>()
        add(try system.spawn { Puppet(journal) })
        async let sent: Void = send(.note("event"), isTopic: isTopic)
        try await waitUntil { system.counts.overflows > 0 }
        stuck.kill()
        try await sent
        await system.shutdown()
        #expect(journal.entries == ["event"])
        #expect(warnings.entries.contains { $0.contains("because the actor had ended") }, "\(warnings.entries)")
    }

    @Test("a cancellation ends the wait", .proves("name-8"), arguments: [false, true])
    func cancelled(isTopic: Bool) async throws {
        let stuck = try await addStuckActor()
        let sender = Task { try await send(.note("event"), isTopic: isTopic) }
        try await waitUntil { system.counts.overflows > 0 }
        sender.cancel()
        await #expect(throws: CancellationError.self) { try await sender.value }
        stuck.kill()
        await system.shutdown()
    }
}
