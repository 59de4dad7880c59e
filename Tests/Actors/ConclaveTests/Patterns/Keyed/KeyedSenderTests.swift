import Conclave
import ConclaveTestSupport
import Testing

/// Senders and requests that wait for a key while its actors end.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedSenderTests {
    private typealias Keyed = ActorRef<KeyedMessage<Int, AsyncPuppet.Message>>

    private let world = SteppedWorld()
    private let results = Journal<String>()
    private let handled = Journal<Int>()

    private func spawn(_ mailbox: Mailbox = .bounded(1, overflow: .suspendSender), own: Mailbox = .unbounded) throws
        -> Keyed
    {
        try world.system.spawn(options: SpawnOptions(mailbox: own)) {
            KeyedActors(idleTime: .seconds(600), options: SpawnOptions(mailbox: mailbox)) { (_: Int) in AsyncPuppet() }
        }
    }

    /// A message that ends its actor after a second.
    private func failing(_ number: Int) -> AsyncPuppet.Message {
        .act { context in
            handled.note(number)
            try await context.sleep(for: .seconds(1))
            throw Planned()
        }
    }

    private func start(_ call: @escaping @Sendable () async throws -> Void) throws {
        try world.system.spawn { AsyncPuppet() }.act { _ in
            do {
                try await call()
                results.note("returned")
            } catch {
                results.note("\(type(of: error))")
            }
        }
        world.settle()
    }

    @Test(
        "senders that wait for a key finish at its parent's stop, and throw at a kill",
        .proves("mail-14"),
        arguments: [false, true]
    )
    func parentEnds(isKilled: Bool) async throws {
        let keyed = try spawn()
        for number in 0..<5 { try start { try await keyed.sendWhenRoom(.to(0, failing(number))) } }
        if isKilled { keyed.kill() } else { keyed.stop() }
        world.settle()
        for _ in 0..<5 { world.advance(by: .seconds(1)) }
        let waiting = Array(repeating: isKilled ? "SendError" : "returned", count: 3)
        #expect(results.entries == ["returned", "returned"] + waiting)
        #expect(handled.entries == (isKilled ? [0] : Array(0..<5)))
        await world.shutdown()
    }

    @Test("senders keep waiting, in order, for a key's successors", .proves("key-1", "key-7"))
    func successors() async throws {
        let keyed = try spawn()
        for number in 0..<5 { try start { try await keyed.sendWhenRoom(.to(0, failing(number))) } }
        for count in 2...5 {
            #expect(results.entries == Array(repeating: "returned", count: count))
            world.advance(by: .seconds(1))
        }
        #expect(handled.entries == Array(0..<5))
        world.advance(by: .seconds(1))
        await world.shutdown()
    }

    private func startCancelled(_ call: @escaping @Sendable () async throws -> Void) throws {
        try start {
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.cancelAll()
                group.addTask(operation: call)
                try await group.waitForAll()
            }
        }
    }

    @Test("a cancelled sender does not throw while its key has room", .proves("key-7"), arguments: [false, true])
    func cancelled(isBounded: Bool) async throws {
        let keyed = try isBounded ? spawn() : spawn(.unbounded)
        for number in 0..<3 {
            try startCancelled { try await keyed.sendWhenRoom(.to(0, .act { _ in handled.note(number) })) }
        }
        #expect(results.entries == ["returned", "returned", "returned"])
        #expect(handled.entries == [0, 1, 2])
        await world.shutdown()
    }

    @Test(
        "a cancelled loop ends after one more mailbox, and loses no accepted message",
        .proves("key-7", "mail-14"),
        arguments: [Mailbox.Overflow.suspendSender, .rejectNewest, .fail]
    )
    func cancelledLoop(_ overflow: Mailbox.Overflow) async throws {
        let keyed = try spawn(.bounded(2, overflow: overflow))
        keyed.send(.act { try await $0.sleep(for: .seconds(1)) }, to: 0)
        world.settle()
        for number in 0..<2 { keyed.send(.act { _ in handled.note(number) }, to: 0) }
        try startCancelled {
            for number in 2..<100 { try await keyed.sendWhenRoom(.to(0, .act { _ in handled.note(number) })) }
        }
        try startCancelled { try await keyed.sendWhenRoom(.to(1, .act { _ in })) }
        #expect(results.entries == ["CancellationError", "returned"])
        world.advance(by: .seconds(1))
        #expect(handled.entries == [0, 1, 2, 3])
        await world.shutdown()
    }

    @Test("a cancelled loop over new keys does not flood their parent", .proves("key-7"))
    func cancelledLoopOverKeys() async throws {
        let keyed = try spawn(own: .unbounded)
        let accepted = Counter()
        try startCancelled {
            defer { keyed.kill() }
            for key in 0..<20_000 {
                try await keyed.sendWhenRoom(.to(key, .act { _ in }))
                accepted.up()
            }
        }
        #expect(results.entries == ["CancellationError"] && accepted.value == 16_384)
        await world.shutdown()
    }

    @Test("sendWhenRoom returns for a message that dropOldest discards", .proves("mail-8"), arguments: [false, true])
    func droppedOnPurpose(isAtParent: Bool) async throws {
        let mailbox = Mailbox.bounded(1, overflow: .dropOldest)
        let keyed = try isAtParent ? spawn(own: mailbox) : spawn(mailbox)
        ActorHandle(keyed).setPaused(true)
        for number in 0..<3 { try start { try await keyed.sendWhenRoom(.to(0, failing(number))) } }
        ActorHandle(keyed).setPaused(false)
        world.settle()
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        #expect(results.entries == ["returned", "returned", "returned"])
        #expect(handled.entries == (isAtParent ? [2] : [0, 2]))
        await world.shutdown()
    }

    @Test("a request that has passed to a key's successors still closes a cycle", .proves("ask-10"))
    func inheritedCycle() async throws {
        let keyed = try spawn(.unbounded)
        let asker = try world.system.spawn { AsyncPuppet() }
        for number in 0..<2 { keyed.send(failing(number), to: 0) }
        let askBack: AsyncPuppet.Act = { _ in
            do { try await asker.settle() } catch { results.note("\(type(of: error))") }
        }
        keyed.send(.act(askBack), to: 0)
        asker.act { _ in _ = try await keyed.ask(0) { .count($0) } }
        world.settle()
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        #expect(results.entries == ["AskCycle"])
        await world.shutdown()
    }
}
