import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Sends this many messages to a singleton in one turn.
private struct Herald: DurableBehavior {
    static let kind = "herald"

    mutating func receive(_ count: consuming Int, _ turn: inout Turn<Self>) throws {
        for number in 0..<count { try turn.send(LedgerCounter.Message.add(number), toSingleton: "counter") }
    }
}

/// Counts its messages while they come in order.
private struct Sequencer: DurableBehavior {
    static let kind = "sequencer"
    struct Message: Codable {
        var number: Int?
        var reply: Reply<Int>?
    }
    var count = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        if message.number == count { count += 1 }
        message.reply?(count)
    }
}

/// A `send` waits in memory, within its server's budget.
@Suite(.admitted(.computing)) struct BurstTests {
    private static let first = NodeID(1)
    private static let count = 10_100

    private func losses(in ledger: CounterLedger) -> [String] {
        ledger.now.lines.filter { $0.contains("have filled its memory") }
    }

    @Test("a burst to a durable actor arrives in order, before a later ask", .proves("durable-34"))
    func oneKey() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.routerLimit = 2000 }
        let sequencers = try world.cluster(Self.first).host(Sequencer.self)
        let count = try world.simulation.run {
            for number in 0..<Self.count { sequencers.send(.init(number: number), to: "a") }
            return try await sequencers.ask("a", timeout: .seconds(60)) { .init(reply: $0) }
        }
        #expect(count == Self.count)
    }

    @Test("a stop passes on a burst that waits in the reference", .proves("durable-34", "durable-11"))
    func stopAfterBurst() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(Self.first)
        let sequencers = try cluster.host(Sequencer.self)
        try world.simulation.run {
            for number in 0..<Self.count { sequencers.send(.init(number: number), to: "a") }
            await cluster.system.shutdown()
        }
        world.servers.kill(Self.first)
        try world.servers.restart(Self.first)
        try world.simulation.advance(by: .seconds(3))
        #expect(try world.servers.state(of: Sequencer.self, key: "a")?.count == Self.count)
    }

    @Test("a burst to more keys than a router takes at once arrives", .proves("durable-34"))
    func manyKeys() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.routerLimit = 20 }
        let journals = try world.journals()
        try world.simulation.run {
            for number in 0..<600 { journals.send(.init(steps: [.append(number)]), to: "\(number / 6)") }
        }
        for key in [0, 50, 99] { #expect(try world.ask("\(key)") == Array(6 * key..<6 * key + 6)) }
    }

    @Test("only a key that fills the budget loses sends, and that is printed", .proves("durable-34"))
    func beyondBudget() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.routerLimit = 100
            $0.durable.keyLimitBytes = 100_000
        }
        let cluster = try world.cluster(Self.first)
        let journals = try world.journals()
        let padding = Journal.Step.hook(String(repeating: "x", count: 9800))
        let before = cluster.system.deadLetterCount
        try world.simulation.run {
            for number in 0..<40 { journals.send(.init(steps: [.append(number), padding]), to: "a") }
            for number in 0..<10 { journals.send(.init(steps: [.append(number)]), to: "b") }
        }
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("a") == Array(0..<30))
        #expect(try world.ask("b") == Array(0..<10))
        #expect(cluster.system.deadLetterCount - before == 10)
        #expect(losses(in: world.ledger).map { $0.contains(#"drops a send to "journal" "a""#) } == [true])
        try world.send("a", .append(30), padding)
        #expect(try world.ask("a") == Array(0..<31))
        try world.simulation.run { await cluster.stop() }
        #expect(losses(in: world.ledger).last?.contains("has dropped 10 sends") == true)
    }

    @Test("an actor's ask that waits for a full reference stays ahead of its later send", .proves("durable-34"))
    func askThenSend() throws {
        struct Caller: Behavior {
            let sequencers: DurableRef<Sequencer>

            func receive(_ count: consuming Int, _ context: borrowing Context<Int>) {
                let count = copy count
                guard count > 0 else { return }
                for number in 0..<count { sequencers.send(.init(number: number), to: "a") }
                context.ask(sequencers, timeout: .seconds(60), { .to("a", .init(number: count, reply: $0)) }) { _ in 0 }
                sequencers.send(.init(number: count + 1), to: "a")
            }
        }
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(Self.first)
        let sequencers = try cluster.host(Sequencer.self)
        try cluster.system.spawn { Caller(sequencers: sequencers) }.send(Self.count)
        try world.simulation.advance(by: .seconds(10))
        #expect(try world.servers.state(of: Sequencer.self, key: "a")?.count == Self.count + 2)
    }

    @Test("a send encodes its message once, before it returns")
    func encodesAtCall() throws {
        struct Counted: Codable {
            static let encodings = Atomic(0)

            init() {}
            init(from decoder: any Decoder) {}

            func encode(to encoder: any Encoder) throws {
                Self.encodings.add(1, ordering: .relaxed)
                try 0.encode(to: encoder)
            }
        }
        struct Sink: DurableBehavior {
            static let kind = "sink"

            mutating func receive(_ message: consuming Counted, _ turn: inout Turn<Self>) {}
        }
        let world = try DurableWorld(servers: 1)
        let sinks = try world.cluster(Self.first).reference(to: Sink.self)
        let atReturn = try world.simulation.run {
            sinks.send(Counted(), to: "a")
            return Counted.encodings.load(ordering: .relaxed)
        }
        try world.simulation.advance(by: .milliseconds(100))
        #expect(atReturn > 0)
        #expect(Counted.encodings.load(ordering: .relaxed) == atReturn)
    }

    @Test("a burst to a singleton that has not started arrives in order, before a later ask", .proves("unique-16"))
    func startingSingleton() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(Self.first)
        let ledger = CounterLedger()
        try world.simulation.run {
            let counter = try cluster.singleton("counter") { _ in LedgerCounter(ledger) }
            for number in 0..<Self.count { counter.send(.add(number)) }
            #expect(counter.offer(.add(0)) != nil)
            _ = try await counter.ask(timeout: .seconds(60)) { .token($0) }
        }
        let hasAll = ledger.now.numbers == Array(0..<Self.count)
        #expect(hasAll, "\(ledger.now.numbers.count) arrived")
    }

    @Test("an absent singleton keeps sends up to the budget, and a loss is printed", .proves("unique-16"))
    func absentSingleton() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.routerLimit = 100
            $0.durable.keyLimitBytes = 100_000
        }
        let cluster = try world.cluster(Self.first)
        let counter = try cluster.singleton("counter", of: LedgerCounter.Message.self)
        let message = LedgerCounter.Message.measure(Array(repeating: 0, count: 10_000))
        try world.simulation.run { for _ in 0..<40 { counter.send(message) } }
        #expect(losses(in: world.ledger).map { $0.contains(#"the singleton "counter""#) } == [true])
        let ledger = CounterLedger()
        _ = try cluster.singleton("counter") { _ in LedgerCounter(ledger) }
        try world.simulation.advance(by: .seconds(2))
        #expect(ledger.now.numbers.count == 30)
        // The budget is free again.
        let journals = try world.journals()
        try world.simulation.run { for number in 0..<200 { journals.send(.init(steps: [.append(number)]), to: "a") } }
        #expect(try world.ask("a").count == 200)
    }

    @Test("a burst that a turn sends to a singleton arrives in order", .proves("durable-34"))
    func notices() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(Self.first)
        let ledger = CounterLedger()
        _ = try cluster.singleton("counter") { _ in LedgerCounter(ledger) }
        let heralds = try cluster.host(Herald.self)
        try world.simulation.run { heralds.send(Self.count, to: "a") }
        try world.simulation.advance(by: .seconds(10))
        let hasAll = ledger.now.numbers == Array(0..<Self.count)
        #expect(hasAll, "\(ledger.now.numbers.count) arrived")
    }

    @Test("host replaces a stopped reference, whose messages come first", arguments: [false, true])
    func stoppedReference(hasEnded: Bool) throws {
        // The reference is paused for most of the burst.
        let world = try DurableWorld(servers: 1) { $0.durable.routerLimit = 4 }
        let cluster = try world.cluster(Self.first)
        let old = try world.journals()
        let entries = try world.simulation.run {
            for key in 0..<30 { old.send(.init(steps: [.append(1)]), to: "\(key)") }
            old.stop()
            if hasEnded { _ = try await old.terminated() }
            return try await cluster.host(Journal.self).ask("29") { .init(steps: [.append(2)], reply: $0) }
        }
        #expect(entries == [1, 2])
        #expect(try cluster.host(Journal.self) == cluster.reference(to: Journal.self))
    }

    @Test("a singleton's stopped router is replaced, and its messages come first", arguments: [false, true])
    func stoppedRouter(hasEnded: Bool) throws {
        let world = try CounterCluster(servers: 1)
        let cluster = try world.cluster(Self.first)
        let old = try world.router(Self.first)
        try world.simulation.run {
            for number in 0..<100 { old.send(.add(number)) }
            old.stop()
            if hasEnded { _ = try await old.terminated() }
            let new = try cluster.singleton("counter", of: LedgerCounter.Message.self)
            new.send(.add(100))
            _ = try await new.ask { .token($0) }
        }
        #expect(world.ledger.now.numbers == Array(0...100))
    }
}

/// The limit is for a debug build. The goal for an optimized one is a tenth of it.
@Suite(.admitted(.alone)) struct BurstMeasurements {
    @Test(
        "behind 100,000 sends to one key, another soon answers",
        .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it")
    )
    func otherKey() async throws {
        let directory = TemporaryDirectory()
        let system = ActorSystem("burst", failureOutput: .none)
        let sequencers = try await ActorCluster(directory: directory.path, in: system).host(Sequencer.self)
        _ = try await sequencers.ask("other", timeout: .seconds(30)) { .init(reply: $0) }
        for number in 0..<100_000 { sequencers.send(.init(number: number), to: "busy") }
        let wait = try await ContinuousClock().measure {
            _ = try await sequencers.ask("other", timeout: .seconds(30)) { .init(number: 0, reply: $0) }
        }
        let count = try await sequencers.ask("busy", timeout: .seconds(120)) { .init(reply: $0) }
        await system.shutdown()
        withExtendedLifetime(directory) {}
        print("behind 100,000 sends, an ask to another key has waited \(wait)")
        #expect(count == 100_000)
        #expect(wait < .seconds(2))
    }
}
