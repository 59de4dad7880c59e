import Conclave
import ConclaveTestSupport
import Testing

/// Work that passes from key to key while their parent stops.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedTransferTests {
    private typealias Keyed = ActorRef<KeyedMessage<Int, AsyncPuppet.Message>>

    enum Way: CaseIterable { case send, sendWhenRoom, awaitedAsk, pipedAsk }

    private let world = SteppedWorld()
    private let withdrawn = Counter()
    private let deposited = Counter()
    private let journal = Journal<String>()

    private func accounts(in system: ActorSystem, limit: Int = .max) throws -> Keyed {
        let keyed = try system.spawn {
            KeyedActors(idleTime: .seconds(600), limit: limit) { (_: Int) in AsyncPuppet() }
        }
        ActorHandle(keyed).watch { [journal] _ in journal.note("ended") }
        return keyed
    }

    private func transfer(to target: Int, of keyed: Keyed, _ way: Way, after pause: Duration? = nil)
        -> AsyncPuppet.Message
    {
        let deposit: @Sendable (Reply<Void>?) -> AsyncPuppet.Message = { [deposited] reply in
            .act { _ in
                deposited.up()
                reply?(())
            }
        }
        return .act { [withdrawn] context in
            withdrawn.up()
            if let pause { try await context.sleep(for: pause) }
            switch way {
            case .send: keyed.send(deposit(nil), to: target)
            case .sendWhenRoom: try await keyed.sendWhenRoom(.to(target, deposit(nil)))
            case .awaitedAsk: try await keyed.ask(target) { deposit($0) }
            case .pipedAsk: context.ask(keyed, { .to(target, deposit($0)) }) { _ in .act { _ in } }
            }
        }
    }

    private func pass(seconds: Int) {
        world.settle()
        for _ in 0..<seconds * 10 { world.advance(by: .milliseconds(100)) }
    }

    @Test("a stop finishes the transfers that wait for keys", .proves("key-13"), arguments: Way.allCases, [2, Int.max])
    func waitingTransfers(_ way: Way, limit: Int) async throws {
        let keyed = try accounts(in: world.system, limit: limit)
        for number in 0..<40 { keyed.send(transfer(to: 4 + number % 3, of: keyed, way), to: number % 4) }
        keyed.stop()
        pass(seconds: 4)
        #expect(withdrawn.value == 40 && deposited.value == 40)
        #expect(journal.entries == ["ended"] && world.system.deadLetterCount == 0)
        await world.shutdown()
    }

    @Test("the shutdown time limits each transfer, and not all of them", .proves("key-13"))
    func slowTransfers() async throws {
        let keyed = try accounts(in: world.system)
        for _ in 0..<5 { keyed.send(transfer(to: 1, of: keyed, .awaitedAsk, after: .seconds(4)), to: 0) }
        keyed.stop()
        pass(seconds: 21)
        #expect(deposited.value == 5 && journal.entries == ["ended"])
        await world.shutdown()
    }

    @Test("a key that hangs delays the stop by one shutdown time", .proves("key-13"))
    func hungKey() async throws {
        let keyed = try accounts(in: world.system)
        keyed.send(.act { try await $0.sleep(for: .seconds(1000)) }, to: 2)
        keyed.send(transfer(to: 1, of: keyed, .send, after: .seconds(1)), to: 0)
        keyed.stop()
        pass(seconds: 7)
        #expect(deposited.value == 1 && journal.entries == ["ended"])
        await world.shutdown()
    }

    @Test("keys that never stop sending to each other cannot prevent a stop", .proves("key-13"), arguments: [0, 1])
    func endlessRally(seconds: Int) async throws {
        let keyed = try accounts(in: world.system)
        @Sendable func ball(to key: Int) {
            let hit: AsyncPuppet.Act = { context in
                if seconds > 0 { try await context.sleep(for: .seconds(seconds)) }
                ball(to: 1 - key)
            }
            keyed.send(.act(hit), to: key)
        }
        ball(to: 0)
        keyed.stop()
        pass(seconds: 10 * seconds)
        #expect(journal.entries == ["ended"])
        await world.shutdown()
    }

    @Test("while its keys catch up, a parent refuses messages from outside", .proves("key-13"))
    func lateMail() async throws {
        let keyed = try accounts(in: world.system)
        keyed.send(transfer(to: 1, of: keyed, .send, after: .seconds(1)), to: 0)
        keyed.stop()
        world.settle()
        keyed.send(transfer(to: 1, of: keyed, .send), to: 2)
        pass(seconds: 2)
        #expect(withdrawn.value == 1 && deposited.value == 1)
        #expect(journal.entries == ["ended"] && world.system.deadLetterCount == 1)
        await world.shutdown()
    }

    @Test("a shutdown under a flood ends, and cuts no transfer", .proves("key-13"), arguments: Way.allCases)
    func flood(_ way: Way) async throws {
        let system = ActorSystem("flood", failureOutput: .none)
        let keyed = try accounts(in: system)
        let sent = Journal<Int>()
        let flood = Task {
            for number in 0... {
                keyed.send(transfer(to: 4 + number % 3, of: keyed, way), to: number % 4)
                if number == 500 { sent.note(number) }
                await Task.yield()
                if Task.isCancelled { return }
            }
        }
        _ = await sent.first(1)
        await system.shutdown()
        flood.cancel()
        await flood.value
        #expect(withdrawn.value > 500 && deposited.value == withdrawn.value)
        await world.shutdown()
    }
}
