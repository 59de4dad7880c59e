import Conclave
import ConclaveTestSupport
import Testing

/// Keys whose store is away, so that their actors cannot start.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedStartTests {
    private typealias Keyed = ActorRef<KeyedMessage<Int, Puppet.Message>>

    /// Where a start fails.
    enum Fault: CaseIterable { case closure, started, awaitedStarted, loadBySelfSend, timeout }

    private final class Store: Sendable {
        let loads = Counter()
        private let isAway = Guarded(true)

        func setAway(_ new: Bool) { isAway.withLock { $0 = new } }

        func load() throws {
            loads.up()
            if isAway.withLock({ $0 }) { throw Planned() }
        }
    }

    private struct Loader: AsyncBehavior {
        let store: Store
        let hangs: Bool
        let journal: Journal<String>

        func started(_ context: borrowing Context<Puppet.Message>) async throws {
            await Task.yield()
            guard hangs else { return try store.load() }
            if (try? store.load()) == nil { try await context.sleep(for: .seconds(1000)) }
        }

        func receive(_ message: consuming Puppet.Message, _ context: borrowing Context<Puppet.Message>) {
            switch consume message {
            case .note(let text): journal.note(text)
            case .count(let reply): reply(journal.count)
            default: Issue.record("unexpected message")
            }
        }
    }

    private let world = SteppedWorld()
    private let journal = Journal<String>()
    private let results = Journal<String>()
    private let store = Store()

    private func spawn(_ fault: Fault, limit: Int = .max, options: SpawnOptions = .transient) throws -> Keyed {
        guard fault == .awaitedStarted || fault == .timeout else {
            return try world.system.spawn("keyed") { [store, journal] in
                KeyedActors(idleTime: .seconds(600), limit: limit, options: options) { (key: Int) in
                    if key > 0 { return Puppet(journal) }
                    if fault == .closure { try store.load() }
                    let starting: Puppet.Act = { context in
                        if fault == .started { try store.load() }
                        if fault == .loadBySelfSend { context.myself.act { _ in try store.load() } }
                    }
                    return Puppet(journal, starting: starting)
                }
            }
        }
        var options = options
        if fault == .timeout { options.startTimeout = .milliseconds(20) }
        return try world.system.spawn("keyed") { [store, journal, options] in
            KeyedActors(idleTime: .seconds(600), limit: limit, options: options) { (_: Int) in
                Loader(store: store, hangs: fault == .timeout, journal: journal)
            }
        }
    }

    private func ask(_ keyed: Keyed) throws {
        try world.system.spawn { [results] in Puppet(results) }.act { context in
            context.ask(keyed, { .to(0, .count($0)) }) { .note(describe($0)) }
        }
    }

    private func pass(seconds: Int) {
        world.settle()
        for _ in 0..<seconds * 100 { world.advance(by: .milliseconds(10)) }
    }

    @Test("a key that cannot start backs off and keeps its mail", .proves("key-11"), arguments: Fault.allCases)
    func outage(_ fault: Fault) async throws {
        let keyed = try spawn(fault)
        for number in 0..<10 { keyed.send(.note("\(number)"), to: 0) }
        pass(seconds: 1)
        for number in 10..<20 { keyed.send(.note("\(number)"), to: 0) }
        try ask(keyed)
        pass(seconds: 1)
        #expect(store.loads.value <= 10)
        store.setAway(false)
        pass(seconds: 2)
        #expect(journal.entries == (0..<20).map { "\($0)" })
        #expect(results.entries.count == 1 && Int(results.entries[0]) ?? 0 >= 20)
        #expect(world.system.deadLetterCount == 0)
        await world.shutdown()
    }

    @Test(
        "if only asks wait for a key, they all get the error of its one start",
        .proves("key-11"),
        arguments: [Fault.closure, .started, .awaitedStarted, .loadBySelfSend]
    )
    func onlyAsks(_ fault: Fault) async throws {
        let keyed = try spawn(fault)
        for _ in 0..<3 { try ask(keyed) }
        world.settle()
        #expect(results.entries == Array(repeating: "stopped(failed(Planned()))", count: 3))
        #expect(store.loads.value == 1)
        await world.shutdown()
    }

    @Test("messages that an earlier actor has received make no ask wait", .proves("key-11"))
    func askBehindEnd() async throws {
        let keyed = try spawn(.started)
        store.setAway(false)
        try ask(keyed)
        keyed.send(.note("first"), to: 0)
        world.settle()
        store.setAway(true)
        try world.system.spawn { [results] in Puppet(results) }.act { context in
            keyed.send(.act { $0.stop() }, to: 0)
            context.ask(keyed, { .to(0, .count($0)) }) { .note(describe($0)) }
        }
        world.settle()
        #expect(results.entries == ["2", "stopped(failed(Planned()))"])
        await world.shutdown()
    }

    @Test("after 30 s of failed starts, a key drops its mail with a warning", .proves("key-11"))
    func givesUp() async throws {
        let lines = Journal<String>()
        world.system.onLog { if $0.text.contains("dropped") { lines.note($0.text) } }
        let keyed = try spawn(.started)
        for _ in 0..<3 { keyed.send(.note("lost"), to: 0) }
        pass(seconds: 29)
        #expect(world.system.deadLetterCount == 0)
        pass(seconds: 3)
        #expect(world.system.deadLetterCount == 3)
        #expect(lines.entries == ["3 messages were dropped after 30 s of failed starts, the first for /keyed/0"])
        keyed.send(.note("later"), to: 0)
        pass(seconds: 1)
        store.setAway(false)
        pass(seconds: 2)
        #expect(journal.entries == ["later"])
        await world.shutdown()
    }

    @Test("only the first of a key's failed starts in a row is printed", .proves("key-11"))
    func printedOnce() async throws {
        let output = try await #require(processExitsWith: .success, observing: [\.standardErrorContent]) {
            let system = ActorSystem("printed")
            let failures = Journal<String>()
            system.onEvent { if case .actorFailed(let path, _) = $0 { failures.note(path) } }
            let keyed = try system.spawn {
                KeyedActors(idleTime: .seconds(600)) { (_: Int) -> Puppet in throw Planned() }
            }
            for _ in 0..<3 { keyed.send(.note("kept"), to: 0) }
            _ = await failures.first(3)
        }
        let lines = String(decoding: output.standardErrorContent, as: UTF8.self).split(separator: "\n")
        #expect(lines.count { $0.contains("failed: Planned()") } == 1)
        await world.shutdown()
    }

    @Test("with restartsWithoutLimit, a key keeps its mail in any outage", arguments: [Fault.started, .awaitedStarted])
    func withoutLimit(_ fault: Fault) async throws {
        let backoff = RestartBackoff(.seconds(2), upTo: .seconds(2), jitter: 0)
        let keyed = try spawn(fault, options: .init(restart: .transient, backoff: backoff, restartsWithoutLimit: true))
        keyed.send(.note("kept"), to: 0)
        pass(seconds: 59)
        #expect(store.loads.value == 30)
        store.setAway(false)
        pass(seconds: 2)
        #expect(journal.entries == ["kept"])
        await world.shutdown()
    }

    @Test("a key that backs off holds no place, and starts for a key that awaits it", .proves("key-8", "key-11"))
    func underLimit() async throws {
        let keyed = try spawn(.started, limit: 1)
        keyed.send(.note("kept"), to: 0)
        world.settle()
        keyed.send(.act { $0.ask(keyed, { .to(0, .count($0)) }) { .note(describe($0)) } }, to: 1)
        world.settle()
        store.setAway(false)
        pass(seconds: 1)
        #expect(journal.entries == ["kept", "2"])
        await world.shutdown()
    }

    @Test(
        "when its parent stops, a key that backs off is tried once more",
        .proves("key-11"),
        arguments: [false, true]
    )
    func lastTry(succeeds: Bool) async throws {
        let keyed = try spawn(.started)
        for number in 0..<3 { keyed.send(.note("\(number)"), to: 0) }
        world.settle()
        store.setAway(!succeeds)
        keyed.stop()
        world.settle()
        #expect(store.loads.value == 2)
        #expect(journal.entries == (succeeds ? ["0", "1", "2"] : []))
        #expect(world.system.deadLetterCount == (succeeds ? 0 : 3))
        await world.shutdown()
    }
}
